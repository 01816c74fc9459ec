"""Runs the example of the guide to many waiters."""

import asyncio

from support import guide_example


def test_the_limit_on_waiters_rejects_the_excess_and_frees_its_places(memory):
    async def work(_lease):
        await asyncio.sleep(0)

    async def main():
        export = guide_example("waiters", "Limiting the waiters", asyncio=asyncio)["export"]
        for _ in range(2):
            calls = [export(memory, work) for _ in range(20)]
            ends = await asyncio.gather(*calls, return_exceptions=True)
            assert ["too many" in str(end) for end in ends] == [False] * 16 + [True] * 4
            assert None in ends

    asyncio.run(main())
