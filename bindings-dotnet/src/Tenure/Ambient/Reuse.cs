using Tenure.Interop;

namespace Tenure.Ambient;

/// <summary>Decides what becomes of a request that a kept lease of its own transaction blocks.</summary>
internal static class Reuse
{
    /// <summary>The error of every request that a ticket's lease blocks.</summary>
    public static readonly Outcome OfTicket = new(
        Status.Busy,
        "the request would wait for its own transaction, which cannot reuse a ticket's lease: make it after the transaction",
        Code: null);

    /// <summary>Returns the request's error, or null if it may use the grant once that is idle.</summary>
    public static Outcome? Refuse(Request request, Grant kept)
    {
        var name = kept.Request.Members[0].Name;
        var isSameJob = IsSameJob(request, kept);
        if (isSameJob && (kept.IsDone || request.Schedule!.IsRecordedFirst))
            return new(Status.AlreadyDone, $"the job {Quoting.Quote(name)} has already run in this transaction", Code: null);

        // Only the library's own acquire can check another period, or publish a leader.
        var fits = request.HasMembersOf(kept.Request)
            && (request.Schedule is null || isSameJob)
            && (!request.IsCampaign || kept.Request.IsCampaign);
        if (fits)
            return kept.GetLoss();

        const string Cause = "the request would wait for its own transaction, which can only reuse a lease for the same lock and period";
        return new(Status.Busy, $"{Cause}: make it before or after the transaction", Code: null);
    }

    private static bool IsSameJob(Request request, Grant kept) =>
        request.Schedule is { } schedule
        && kept.Request.Schedule is { } earlier
        && request.Members[0].Name == kept.Request.Members[0].Name
        && schedule.Repeats(earlier, kept.Period!);
}
