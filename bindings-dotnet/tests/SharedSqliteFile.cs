namespace Tenure.Tests;

/// <summary>Processes that each use the application's SQLite and Tenure's on one file.</summary>
internal static class SharedSqliteFile
{
    private const int Workers = 4, CommitsBetweenKills = 10;

    [Test(StoreKind.Folder)]
    private static Task FourProcessesLoseNoCommitWithAJournal(Sandbox box) => LoseNoCommit(box, "DELETE");

    [Test(StoreKind.Folder)]
    private static Task FourProcessesLoseNoCommitWithALog(Sandbox box) => LoseNoCommit(box, "WAL");

    private static async Task LoseNoCommit(Sandbox box, string journalMode)
    {
        await using var source = new SqliteSource(FileBeside(box.Url));
        await source.QueryAsync($"PRAGMA journal_mode = {journalMode}");
        await source.QueryAsync("CREATE TABLE orders (id TEXT PRIMARY KEY, note BLOB)");

        var committed = await KillOneByOne(box);

        await using var connection = await source.OpenConnectionAsync();
        Equal(journalMode, (await connection.QueryAsync("PRAGMA journal_mode")).ToUpperInvariant());
        Equal("ok", await connection.QueryAsync("PRAGMA integrity_check"));
        foreach (var order in committed)
            Equal(order, await connection.QueryAsync($"SELECT id FROM orders WHERE id = '{order}'"));
    }

    /// <summary>Runs the workers, and returns the orders that they reported before they were killed.</summary>
    private static async Task<List<string>> KillOneByOne(Sandbox box)
    {
        var workers = new Queue<Child>(Enumerable.Range(0, Workers).Select(_ => box.Start(CommitBesideLocks)));
        var committed = new List<string>();
        while (workers.Count > 0)
        {
            foreach (var worker in Enumerable.Repeat(workers, CommitsBetweenKills).SelectMany(each => each))
            {
                if (await worker.ReadLineAsync() is { } order)
                    committed.Add(order);
                else
                    await worker.SucceedsAsync();
            }

            var victim = workers.Dequeue();
            victim.Kill();
            while (await victim.ReadLineAsync() is { } order)
                committed.Add(order);
        }
        return committed;
    }

    private static async Task CommitBesideLocks(string url)
    {
        await using var store = await LockStore.ConnectAsync($"sqlite://{FileBeside(url)}");
        await using var source = new SqliteSource(FileBeside(url));
        await using var connection = await source.OpenConnectionAsync();
        var name = $"{Environment.ProcessId}";

        for (var number = 0; ; number++)
        {
            var locking = PassThrough(store.Lock(name, LongTtl));
            await connection.QueryAsync($"INSERT INTO orders VALUES ('{name}-{number}', zeroblob(2000))");
            Console.WriteLine($"{name}-{number}");
            await locking;
        }
    }

    private static string FileBeside(string folder) => $"{folder}.db";
}
