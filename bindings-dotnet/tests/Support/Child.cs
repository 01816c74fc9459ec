using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Tenure.Tests;

/// <summary>A child process, which is killed when it is disposed of.</summary>
internal sealed class Child : IDisposable
{
    /// <summary>Makes the test program run one method with a store's URL, in place of the tests.</summary>
    public const string Flag = "--role";

    private const int SigCont = 18, SigStop = 19;

    private readonly Process process;
    private readonly Task<string> errors;

    public Child(string program, params string[] arguments)
    {
        process = Process.Start(new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,

            // The runtime then starts the same threads on every machine, and leaves no socket behind when it is killed.
            Environment = { ["DOTNET_PROCESSOR_COUNT"] = "2", ["DOTNET_EnableDiagnostics"] = "0" },
        })!;
        errors = process.StandardError.ReadToEndAsync();
    }

    public bool HasExited => process.HasExited;

    public Task<string?> ReadLineAsync() => process.StandardOutput.ReadLineAsync().WaitAsync(WaitLimit);

    public void CloseInput() => process.StandardInput.Close();

    public void Kill() => process.Kill(entireProcessTree: false);

    public Task FreezeAsync()
    {
        Equal(0, Kill(process.Id, SigStop));
        return Eventually(() => Directory.GetDirectories($"/proc/{process.Id}/task").All(IsStopped));
    }

    public void Thaw() => Equal(0, Kill(process.Id, SigCont));

    public async Task<int> ExitCodeAsync()
    {
        await process.WaitForExitAsync().WaitAsync(2.5 * WaitLimit);
        return process.ExitCode;
    }

    public async Task SucceedsAsync() => That(await ExitCodeAsync() == 0, $"exit code {process.ExitCode}: {await errors}");

    public void Dispose()
    {
        process.Kill(entireProcessTree: false);
        process.WaitForExit();
        process.Dispose();
    }

    private static bool IsStopped(string thread)
    {
        try
        {
            return File.ReadLines($"{thread}/status").Contains("State:\tT (stopped)");
        }
        catch (IOException)
        {
            return false; // The thread has just ended.
        }
    }

    [DllImport("libc", EntryPoint = "kill")]
    private static extern int Kill(int pid, int signal);
}
