// Works under a lock for some seconds. Exits with 1 if the work was cut short.
//     dotnet run -- URL LOCK SECONDS
using Tenure;

if (args.Length != 3)
    return Fail(2, "usage: hold URL LOCK SECONDS");
try
{
    using var store = new Store(args[0]);
    using var wait = new CancellationTokenSource(TimeSpan.FromMinutes(1));
    await using var lease = await store.AcquireAsync(
        args[1], ttl: TimeSpan.FromSeconds(10), grace: TimeSpan.FromSeconds(2), wait.Token);
    Console.WriteLine($"acquired with token {lease.Token}");
    try
    {
        await Work(lease, int.Parse(args[2]));
    }
    catch (TenureException error)
    {
        return Fail(1, $"stopped: {error.Message}");
    }
}
catch (Exception error) when (error is TenureException or OperationCanceledException)
{
    return Fail(2, $"not acquired: {error.Message}");
}
Console.WriteLine("released");
return 0;

static async Task Work(Lease lease, int seconds)
{
    try
    {
        for (var step = 0; step < seconds; step++)
        {
            Console.WriteLine($"writing with token {lease.Token}");
            await Task.Delay(1000, lease.Stopping);
        }
    }
    catch (OperationCanceledException) when (lease.Stopping.IsCancellationRequested)
    {
        // Check() says why.
    }
    lease.Check();
}

static int Fail(int code, string message)
{
    Console.Error.WriteLine(message);
    return code;
}
