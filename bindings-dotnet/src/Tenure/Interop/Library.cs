namespace Tenure.Interop;

/// <summary>Loads the native library. Every static entry point calls <see cref="Require"/> first.</summary>
internal static class Library
{
    private const uint AbiVersion = 1;

    private static readonly Lazy<bool> Loaded = new(Load);

    public static void Require() => _ = Loaded.Value;

    private static bool Load()
    {
        if (!Environment.Is64BitProcess)
            throw new PlatformNotSupportedException("Tenure needs a 64-bit process.");
        var version = Native.tenure_client_abi_version();
        if (version != AbiVersion)
        {
            throw new TenureException(
                $"The native library tenure_client has ABI version {version}, but this package needs {AbiVersion}. " +
                "Use the library that comes with the package.");
        }

        // Nothing is torn down at exit, because other handlers of this event may still release leases. The library's callbacks
        // are static and only add to a queue, so they can run until the process ends.
        AppDomain.CurrentDomain.ProcessExit += (_, _) => Native.tenure_client_finish_releases();
        return true;
    }
}
