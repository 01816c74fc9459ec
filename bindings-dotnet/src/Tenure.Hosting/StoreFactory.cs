using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>Creates a host's store, and decides whether the host may start without a connection.</summary>
internal static partial class StoreFactory
{
    public static LockStore Create(string url, bool? abortOnConnectFail, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(url);
        return abortOnConnectFail ?? AbortConnect(url)
            ? LockStore.Connect(url)
            : LockStore.ConnectOnDemand(url, error => LogNotConnected(logger, error.Message));
    }

    /// <summary>Reads that option of a Redis address, which the library accepts and ignores. The last one counts.</summary>
    private static bool AbortConnect(string url)
    {
        var value = AbortConnectOption().Match(url).Groups[1].Value;
        return !bool.TryParse(value, out var abort) || abort;
    }

    [GeneratedRegex("""(?:^|[,?&"'])\s*abortConnect\s*=\s*(\w+)""", RegexOptions.IgnoreCase | RegexOptions.RightToLeft)]
    private static partial Regex AbortConnectOption();

    [LoggerMessage(5, LogLevel.Warning, "Not connected to the store yet: {Cause}")]
    private static partial void LogNotConnected(ILogger logger, string cause);
}
