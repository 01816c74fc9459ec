using System.Data;

namespace Tenure.Tests.Provider;

/// <summary>A connection of a server's C library.</summary>
internal interface ISession : IDisposable
{
    bool IsAlive { get; }

    /// <summary>Sends a statement with the parameters @p1, @p2 and so on, and blocks until it has the result.</summary>
    DataTable Execute(string text, string[] values);

    void Begin(IsolationLevel level);

    /// <summary>Interrupts the statement that another thread has sent.</summary>
    void Cancel();
}
