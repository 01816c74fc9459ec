using Tenure.Interop;

namespace Tenure.Ambient;

/// <summary>A lease that a transaction can keep.</summary>
internal interface IKept
{
    /// <summary>The locks that it holds.</summary>
    Request Request { get; }

    /// <summary>Reads the clock, and returns the error if the lease is lost.</summary>
    Outcome? GetLoss();

    /// <summary>Is called when one of its transactions has ended. Returns the release, or null if something else still needs the lease.</summary>
    Task<Outcome>? Leave();
}
