"""A lock for each order in FastAPI, with 409 if it stays held: `uvicorn fastapi_orders:app`."""

import asyncio
import os

from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse

import tenure

app = FastAPI()
store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)
per_order = store.lock(lambda order_id: f"order:{order_id}", timeout=0.5)


@app.exception_handler(tenure.Busy)
async def busy(request: Request, error: tenure.Busy) -> JSONResponse:
    return JSONResponse({"detail": "the order is being changed"}, 409, {"Retry-After": "1"})


@app.post("/orders/{order_id}/ship")
@per_order
async def ship(order_id: int) -> dict[str, int]:
    await asyncio.sleep(0.01)  # Your work. It is cancelled if the lease is lost.
    return {"order": order_id, "token": per_order.lease.token}
