// Runs the tests whose names contain FILTER, or all of them, side by side, and reports in the format of Rust's tests.
//     Tenure.Tests [FILTER | --exact NAME]
// It needs redis-server and redis-cli on the PATH, and the path of the `tenure` command in TENURE. The fenced transactions need
// the variables that Support/Bank.cs and Support/DatabaseTestAttribute.cs read, and a transaction's lock also those in
// TransactionLocks.cs.
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using Tenure.Tests;

var methods = typeof(Sandbox).Assembly.GetTypes()
    .SelectMany(type => type.GetMethods(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)).ToList();
if (args is [Child.Flag, var role, var url])
{
    await (Task)methods.Single(method => method.Name == role).Invoke(null, [url])!;
    return 0;
}

var cases = methods.SelectMany(TestCase.Of).Concat(FencedTable.Cases())
    .Where(test => args is ["--exact", var exact]
        ? test.Name == exact
        : test.Name.Contains(args.FirstOrDefault() ?? "", StringComparison.OrdinalIgnoreCase))
    .ToList();
var failures = new ConcurrentQueue<string>();
ThreadPool.SetMinThreads(16, 16);
await Parallel.ForEachAsync(cases, new ParallelOptions { MaxDegreeOfParallelism = 6 }, async (test, _) =>
{
    var clock = Stopwatch.StartNew();
    try
    {
        await using var sandbox = new Sandbox();
        await sandbox.OpenAsync(test.Store);
        await test.Body(sandbox).WaitAsync(3 * WaitLimit, CancellationToken.None);
        Console.WriteLine($"ok      {test.Name} ({clock.Elapsed.TotalSeconds:F1} s)");
    }
    catch (Exception error)
    {
        failures.Enqueue($"\n---- {test.Name} ----\n{error.GetType().Name}: {error.Message}\n{error.InnerException}\n");
        Console.WriteLine($"FAILED  {test.Name}\n    {error.ToString().ReplaceLineEndings("\n    ")}");
    }
});
var failed = failures.Count;
if (failed > 0)
{
    Console.WriteLine($"\nfailures:\n{string.Concat(failures)}");
}

Console.WriteLine($"test result: {(failed > 0 ? "FAILED" : "ok")}. {cases.Count - failed} passed; {failed} failed;");
return failed == 0 && cases.Count > 0 ? 0 : 1;
