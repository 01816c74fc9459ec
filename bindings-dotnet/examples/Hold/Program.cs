// Works under a lock for some seconds. Exits with 1 if the work was cut short.
//     dotnet run -- URL LOCK SECONDS
using Tenure;

if (args.Length != 3 || !int.TryParse(args[2], out var seconds))
    return Fail(2, "usage: hold URL LOCK SECONDS");

var options = new LockOptions { Ttl = TimeSpan.FromSeconds(10), Grace = TimeSpan.FromSeconds(2) };
Lease lease;
try
{
    await using var store = await LockStore.ConnectAsync(args[0]);
    lease = await store.Lock(args[1], options).AcquireAsync();
}
catch (Exception error) when (error is TenureException or ArgumentException)
{
    return Fail(2, $"not acquired: {error.Message}");
}

try
{
    Console.WriteLine($"acquired with token {lease.Token}");
    for (var step = 0; step < seconds; step++)
    {
        Console.WriteLine($"writing with token {lease.Token}"); // Send the token with every write.
        await Task.Delay(1000, lease.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lease.ThrowIfStopping();
    }
    await lease.ReleaseAsync();
    Console.WriteLine("released");
    return 0;
}
catch (TenureException error)
{
    return Fail(1, $"stopped: {error.Message}");
}
finally
{
    // A loss has been reported above.
    await lease.DisposeAsync().AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}

static int Fail(int code, string message)
{
    Console.Error.WriteLine(message);
    return code;
}
