"""A lock and a fenced transaction for each order in FastAPI: `uvicorn fastapi_orders:app`.

`TENURE_STORE` names the lock's store, such as `redis://127.0.0.1:6379`.
`DATABASE_URL` names the database for SQLAlchemy, such as `postgresql+psycopg://app@127.0.0.1/app`.
That needs the tables `users (id, name, api_key)` and `orders (id, items)`, and `tenure store init`.
A request sends its user's key in the header `X-API-Key`.
"""

import os
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse
from fastapi.security import APIKeyHeader
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import tenure

WAIT_SECONDS = 10

app = FastAPI()
store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)
engine = create_async_engine(os.environ["DATABASE_URL"])


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"

    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    api_key: Mapped[str]


class Order(Base):
    __tablename__ = "orders"

    id: Mapped[int] = mapped_column(primary_key=True)
    items: Mapped[int]


async def new_session() -> AsyncIterator[AsyncSession]:
    # It must not begin a transaction, because that would commit after the lock's release.
    async with AsyncSession(engine, expire_on_commit=False) as session:
        yield session


Session = Annotated[AsyncSession, Depends(new_session)]


async def current_user(
    api_key: Annotated[str, Depends(APIKeyHeader(name="X-API-Key"))], session: Session
) -> User:
    # This transaction must end before the fenced one begins.
    async with session.begin():
        user = await session.scalar(select(User).where(User.api_key == api_key))
    if user is None:
        raise HTTPException(401, "the key is unknown")
    return user


@app.exception_handler(tenure.Busy)
async def busy(request: Request, error: tenure.Busy) -> JSONResponse:
    return JSONResponse({"detail": "the order is being changed"}, 409, {"Retry-After": "1"})


@app.post("/orders/{order_id}/items")
async def add_item(
    order_id: int, user: Annotated[User, Depends(current_user)], session: Session
) -> dict[str, object]:
    async with store.lock(f"order:{order_id}", timeout=WAIT_SECONDS).fenced(session):
        order = await session.get(Order, order_id)
        if order is None:
            raise HTTPException(404, "there is no such order")
        order.items += 1

    return {"order": order_id, "items": order.items, "changed_by": user.name}
