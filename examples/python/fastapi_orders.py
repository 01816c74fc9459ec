"""A lock and a fenced transaction for each order in FastAPI: `uvicorn fastapi_orders:app`.

`TENURE_STORE` names the lock's store, such as `redis://127.0.0.1:6379?tokens=clock`.
`DATABASE_URL` names the database for SQLAlchemy, such as `postgresql+psycopg://app@127.0.0.1/app`.
That needs a table `orders (id, items)`, and `tenure store init`.
"""

import os
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import tenure

WAIT_SECONDS = 10

app = FastAPI()
store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)
engine = create_async_engine(os.environ["DATABASE_URL"])


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"

    id: Mapped[int] = mapped_column(primary_key=True)
    items: Mapped[int]


async def new_session() -> AsyncIterator[AsyncSession]:
    # It must not begin a transaction, because that would commit after the lock's release.
    async with AsyncSession(engine, expire_on_commit=False) as session:
        yield session


@app.exception_handler(tenure.Busy)
async def busy(request: Request, error: tenure.Busy) -> JSONResponse:
    return JSONResponse({"detail": "the order is being changed"}, 409, {"Retry-After": "1"})


@app.post("/orders/{order_id}/items")
async def add_item(
    order_id: int, session: Annotated[AsyncSession, Depends(new_session)]
) -> dict[str, int]:
    lock = store.lock(f"order:{order_id}", timeout=WAIT_SECONDS)
    async with lock as lease, lease.fenced(session):
        order = await session.get(Order, order_id)
        if order is None:
            raise HTTPException(404, "there is no such order")
        order.items += 1

    return {"order": order_id, "items": order.items, "token": lease.token}
