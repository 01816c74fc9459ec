namespace Tenure.Fenced;

/// <summary>What the fenced transactions of one lease have committed.</summary>
/// <param name="Committed">How many are known to have committed.</param>
/// <param name="IsUnknown">Whether another one may have committed, or may still commit.</param>
internal sealed record Commits(int Committed, bool IsUnknown)
{
    /// <summary>The end of the message of the lease's error.</summary>
    public string Clause =>
        $"; {Committed} fenced transaction{(Committed == 1 ? "" : "s")} committed" +
        (IsUnknown ? ", and the outcome of another is unknown" : "");
}
