using Tenure.Interop;

namespace Tenure;

/// <summary>The lease of an election's leader. Release it to resign.</summary>
public sealed class Leadership : Lease
{
    internal Leadership(Acquisition acquisition, LockStore store)
        : base(acquisition, store)
    {
    }

    /// <summary>Publishes a new value. It returns at once, and the value is written as soon as the store is reachable.</summary>
    public void Proclaim(string value)
    {
        var bytes = Arguments.Bytes(value);
        Check(Native.tenure_client_proclaim(Handle, bytes, (nuint)bytes.Length));
    }
}
