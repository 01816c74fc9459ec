using System.Data;

namespace Tenure;

/// <summary>The settings of a fenced transaction. Null selects the default.</summary>
public sealed record FencedOptions
{
    /// <summary>
    /// The level of the block's transaction, which must be one of the four of standard SQL. The default is the client's. SQLite's
    /// transactions are always serializable.
    /// </summary>
    public IsolationLevel? IsolationLevel { get; init; }

    /// <summary>
    /// How long to wait behind one other transaction, or <see cref="System.Threading.Timeout.InfiniteTimeSpan"/>. The default is
    /// two TTLs, or 60 s for a received token. The block's statements and the wait for a connection keep the client's timeouts.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// PostgreSQL ends the session if the transaction sends nothing for this long, which lets a paused holder's successor in. That
    /// also hits a healthy block that waits for something else, so it is off by default. It must be at least 1 ms.
    /// </summary>
    public TimeSpan? IdleTimeout { get; init; }
}
