using System.Diagnostics;
using Tenure.Interop;

namespace Tenure;

/// <summary>
/// The secret with which any process can extend or release a detached lease. Two processes with one ticket are two holders with
/// one token, so fence every write.
/// </summary>
public sealed class Ticket
{
    [DebuggerBrowsable(DebuggerBrowsableState.Never)]
    private readonly string text;

    private Ticket(string text, long token)
    {
        this.text = text;
        Token = token;
    }

    /// <summary>The fencing token of the ticket's lease.</summary>
    public long Token { get; }

    /// <summary>Reads a ticket from the result of <see cref="Expose"/>. It sends no request.</summary>
    /// <exception cref="FormatException">The text is not a ticket.</exception>
    public static Ticket Parse(string text)
    {
        Library.Require();
        var status = Native.tenure_client_ticket_token(Arguments.Text(text), out var token);
        if (status == Status.InvalidArgument)
            throw new FormatException(Outcome.LastError(status).Message);
        Outcome.Check(status);
        return new(text, token);
    }

    /// <summary>Returns the secret text, to pass to another process. Keep it out of logs and command lines.</summary>
    public string Expose() => text;

    /// <summary>Returns a description without the secret.</summary>
    public override string ToString() => $"Ticket {{ Token = {Token} }}";
}
