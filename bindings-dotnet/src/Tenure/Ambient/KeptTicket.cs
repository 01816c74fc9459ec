using System.Diagnostics;
using Tenure.Interop;

namespace Tenure.Ambient;

/// <summary>A detached lease whose release waits for the end of a transaction. Nothing renews it, so it is extended once.</summary>
internal sealed class KeptTicket : IKept
{
    private readonly Ticket ticket;
    private readonly long start = Stopwatch.GetTimestamp();
    private readonly TimeSpan validity;

    /// <summary>Blocks to extend the lease by its TTL, and throws if it has ended.</summary>
    public KeptTicket(Connection connection, Ticket ticket)
    {
        this.ticket = ticket;
        Outcome.Check(Native.tenure_client_extend_ticket(connection.Handle, ticket.Expose(), ttlMs: 0, out var remainingMs));
        validity = Results.Duration(remainingMs);

        Outcome.Check(Native.tenure_client_ticket_name(ticket.Expose(), out var name, out var length));
        Request = new(connection, [LockMember.Exclusive(Results.TakeText(name, length))]);
    }

    public Request Request { get; }

    public Outcome? GetLoss() =>
        Stopwatch.GetElapsedTime(start) < validity ? null : new(Status.LeaseLost, "the ticket's lease has expired", Code: null);

    public Task<Outcome> Leave() => Task.FromResult(Release());

    public Outcome Release()
    {
        try
        {
            var status = Native.tenure_client_release_ticket(Request.Connection.Handle, ticket.Expose());
            return status == Status.Ok ? Outcome.Ok : Outcome.LastError(status);
        }
        catch (ObjectDisposedException)
        {
            return new(Status.InvalidHandle, "the store was disposed of, so the lock is free after its TTL", Code: null);
        }
    }
}
