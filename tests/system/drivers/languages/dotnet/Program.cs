// The program for tenure-driver-check on the .NET package, with the names in turn.
using System.Globalization;
using Tenure;

var ttl = int.Parse(args[1], CultureInfo.InvariantCulture);
var options = new LockOptions { Ttl = TimeSpan.FromMilliseconds(ttl) };
try
{
    await using var store = await LockStore.ConnectAsync($"redis://127.0.0.1:{args[0]}");
    foreach (var name in args[3..])
    {
        await using var lease = await store.Lock(name, options).AcquireAsync();
        try
        {
            for (var step = 0; step < ttl / 5; step++)
            {
                lease.ThrowIfStopping();
                Console.WriteLine($"step {name} {lease.Token}");
                Thread.Sleep(10);
            }
        }
        catch (TenureException)
        {
            Console.WriteLine($"stop {name} {lease.Token}");
        }
    }
}
catch (TenureException error)
{
    Console.Error.WriteLine(error.Message);
}
