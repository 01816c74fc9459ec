namespace Tenure.Tests;

/// <summary>Work that returns a value.</summary>
internal static class Results
{
    [Test(StoreKind.Redis)]
    private static async Task AResultIsReturnedOnlyIfTheLeaseLasted(Sandbox box)
    {
        var wanted = box.Store.Lock("a", LongTtl);
        That(await wanted.RunWithResultAsync((_, _) => box.IsHeld("a")));
        That(await box.Store.Election("a", LongTtl).RunWithResultAsync("", (_, _) => box.IsHeld("a")));
        That(!await box.IsHeld("a"));
        await ThrowsAsync<LeaseLostException>(
            () => wanted.RunWithResultAsync((lease, stopping) => box.Store.BreakAsync("a", lease.Token, stopping)));
    }
}
