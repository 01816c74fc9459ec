namespace Tenure.Tests;

internal static class Elections
{
    [Test]
    private static async Task ObserversSeeTheLeaderAndItsValue(Sandbox box)
    {
        var election = box.Store.Election("office", LongTtl);
        using var cancel = new CancellationTokenSource();
        await using var changes = election.ObserveAsync(cancel.Token).GetAsyncEnumerator();
        async Task Expect(Leader? leader)
        {
            That(await changes.MoveNextAsync().AsTask().WaitAsync(WaitLimit));
            Equal(leader, changes.Current);
            Equal(leader, await election.GetLeaderAsync());
        }

        Equal(null, await election.GetLeaderAsync());
        var leadership = await election.CampaignAsync("one", cancel.Token);
        Equal(null, await election.TryCampaignAsync("rival"));
        await ThrowsAsync<LockBusyException>(() => election.CampaignAsync("rival", TimeSpan.Zero));
        await Expect(new(leadership.Token, "one"));
        leadership.Proclaim("t\0ö");
        await Expect(new(leadership.Token, "t\0ö"));
        await leadership.ReleaseAsync();
        await Expect(null);
        Throws<ObjectDisposedException>(() => leadership.Proclaim("late"), "released");

        await election.RunAsync("", (next, _) => Expect(new(next.Token, "")));
        await Expect(null);
        var waiting = changes.MoveNextAsync().AsTask();
        await cancel.CancelAsync();
        await ThrowsAsync<OperationCanceledException>(() => waiting);
    }

    [Test]
    private static async Task ACampaignCanBeCancelled(Sandbox box)
    {
        var election = box.Store.Election("office", LongTtl);
        await using var leadership = await election.TryCampaignAsync("first");
        using var cancel = new CancellationTokenSource(200);
        await ThrowsAsync<OperationCanceledException>(() => election.CampaignAsync("second", cancel.Token));
        await Eventually(async () => await election.GetLeaderAsync() == new Leader(leadership!.Token, "first"));
    }
}
