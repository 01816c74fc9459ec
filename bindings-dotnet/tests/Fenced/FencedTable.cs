using System.Data.Common;
using System.Globalization;
using static Tenure.Tests.Sql;
using Block = System.Func<System.Data.Common.DbTransaction, System.Threading.CancellationToken, System.Threading.Tasks.Task>;

namespace Tenure.Tests;

/// <summary>Runs one row of the table of outcomes that every language shares.</summary>
internal sealed class FencedTable(Dictionary<string, string> row, Bank bank, Bank other)
{
    private readonly TaskCompletionSource hasBegun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Lease? lease;
    private volatile bool isEnding;

    private delegate Task Call(DbDataSource source, Block block);

    public static IEnumerable<TestCase> Cases()
    {
        var lines = File.ReadLines(Path.Combine(AppContext.BaseDirectory, "outcomes.tsv"))
            .Where(line => !line.StartsWith('#')).Select(line => line.Split('\t')).ToList();
        return lines.Skip(1).Select(cells => lines[0].Zip(cells).ToDictionary())
            .Where(row => row["needs"] is "-" or "stops" or "awaits")
            .Select(row => new TestCase($"{nameof(FencedTable)}.{row["name"]}", StoreKind.Folder, box => CheckAsync(row, box)));
    }

    private static async Task CheckAsync(Dictionary<string, string> row, Sandbox box)
    {
        using Bank bank = new(DatabaseKind.Postgres, box), other = new(DatabaseKind.Postgres, box);
        await bank.OpenAsync();
        await other.OpenAsync();

        Equal(row["told"], await new FencedTable(row, bank, other).TellAsync());
        await bank.HasBalance(int.Parse(row["total"], CultureInfo.InvariantCulture));
    }

    private static Task Nothing(DbTransaction transaction, CancellationToken token) => Task.CompletedTask;

    private async Task<string> TellAsync()
    {
        try
        {
            await RunAsync();
            return "committed";
        }
        catch (Exception error) when (error is TenureException or DbException or FormatException)
        {
            return error switch
            {
                FormatException => "own-error",
                LeaseLostException => "lost",
                StaleTokenException => "stale",
                FenceRefusedException => "refused",
                NotCommittedException => "not-committed",
                CommitUnknownException => "unknown",
                DbException => "failed",
                _ => error.ToString(),
            };
        }
    }

    private async Task RunAsync()
    {
        var options = row["inside"] == "lose" ? Bank.Watchful : LongTtl;
        if (row["at_most"] != "-")
            options = options with { AtMost = Seconds(row["at_most"] == "short" ? 1 : 3600), Grace = Seconds(0.2) };
        var wanted = bank.Store.Lock(bank.Name, options);

        if (row["before"] == "higher-token")
            await Fence.FencedAsync(bank.Name, 1L << 62, bank.Source, Nothing);

        switch (row["form"])
        {
            case "lock":
                await CallAsync((source, block) => wanted.FencedAsync(source, (transaction, own, token) =>
                {
                    lease = own;
                    return block(transaction, token);
                }));
                break;
            case "token":
                await CallAsync((source, block) => Fence.FencedAsync(bank.Name, 1, source, block));
                break;
            case "callback":
                await wanted.RunAsync((own, _) => WorkAsync(own));
                break;
            default:
                using (var warnings = new Warnings(bank.Name))
                {
                    await using (var own = await wanted.AcquireAsync())
                        await WorkAsync(own);
                    await warnings.Include("committed, but");
                }
                break;
        }
    }

    private async Task WorkAsync(Lease own)
    {
        lease = own;
        if (row["before"] == "check")
            own.ThrowIfLost();
        if (row["before"] == "failed-call")
            await ThrowsAsync<FormatException>(() => own.FencedAsync(bank.Source, (_, _) => throw new FormatException()));

        await CallAsync((source, block) => own.FencedAsync(source, block));
        if (row["after"] == "break")
            That(await bank.Store.BreakAsync(bank.Name, own.Token));
    }

    private async Task CallAsync(Call call)
    {
        var rival = row["inside"] == "race" ? RaceAsync(call) : Task.CompletedTask;
        await call(bank.Source, async (transaction, token) =>
        {
            hasBegun.SetResult();
            await Deposit(transaction, token);
            await InsideAsync(call, token);
            if (row["sql"] != "-")
                await Task.WhenAny(transaction.QueryAsync(row["sql"]));
            isEnding = true;
        });
        await rival;
    }

    private async Task RaceAsync(Call call)
    {
        await hasBegun.Task;
        await call(other.Source, (_, token) => Task.Run(() => That(isEnding, "the other call has waited"), token));
    }

    private Task InsideAsync(Call call, CancellationToken token) => row["inside"] switch
    {
        "fail" => throw new FormatException(),
        "break" => bank.Store.BreakAsync(bank.Name, lease!.Token, CancellationToken.None),
        "lose" => bank.Lose(lease!),
        "outlast" => Cancelled(token),
        "nest:same-client" => call(bank.Source, Nothing),
        "nest:same-database" => call(bank.Other, Nothing),
        "nest:other-database" => call(other.Source, Nothing),
        "race" => Task.Delay(Seconds(0.4), token),
        _ => Task.CompletedTask,
    };
}
