// Many tasks that each acquire and release their own lock. The benchmark `names` starts this with the
// store's URL, and describes the lines that it reads and prints.
using System.Diagnostics;
using Tenure;

await using var store = await LockStore.ConnectAsync(args[0]);

while (Console.ReadLine() is { } line)
{
    var numbers = Array.ConvertAll(line.Split(' '), int.Parse);
    var length = TimeSpan.FromMilliseconds(numbers[1]);

    var round = Stopwatch.StartNew();
    var callers = Enumerable.Range(0, numbers[0]).Select(caller => Repeat($"bench-{caller}", round, length));
    var pairs = await Task.WhenAll(callers);
    Console.WriteLine(pairs.Sum());
}

// Returns how many pairs one task has completed.
async Task<int> Repeat(string name, Stopwatch round, TimeSpan length)
{
    var own = store.Lock(name);
    var pairs = 0;
    while (round.Elapsed < length)
    {
        var lease = await own.AcquireAsync();
        if (!await lease.ReleaseAsync())
        {
            throw new InvalidOperationException("a release was not confirmed");
        }
        pairs++;
    }
    return pairs;
}
