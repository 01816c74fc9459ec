"""Runs the example of the guide to leader election."""

import asyncio

import tenure.testing
from support import TIMEOUT, guide_example


def test_the_leader_campaigns_again_after_a_loss(memory):
    lead = guide_example("leader-election", "From Python")["lead"]
    tokens = []

    async def work(token):
        tokens.append(token)
        if len(tokens) == 1:
            assert tenure.testing.lose(memory, "scheduler")
            await asyncio.sleep(TIMEOUT)
        return "finished"

    assert asyncio.run(lead(memory, "10.0.0.7:8080", work)) == "finished"
    first, second = tokens
    assert first < second
    assert memory.election("scheduler").leader() is None
