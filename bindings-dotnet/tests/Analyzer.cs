using System.Reflection;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;

namespace Tenure.Tests;

/// <summary>The analyser that the package contains.</summary>
internal static class Analyzer
{
    private static readonly string[] Slips =
    [
        "using (job.AcquireAsync()) { }",
        "using (var lease = job.AcquireAsync()) { }",
        "using var lease = job.TryAcquireAsync(); if (lease is null || lease == null) return;",
        "using var lease = election.CampaignAsync(\"\"); Console.WriteLine(lease);",
        "using (election?.TryCampaignAsync(\"\")) { }",
        "using IDisposable other = new MemoryStream(), lease = job.AcquireAsync();",
        "using (job is null ? (IDisposable)new MemoryStream() : job.AcquireAsync()) { }",
        "using (job.AcquireAsync().WaitAsync(TimeSpan.Zero)) { }",
        "using (Task.WhenAll(job.AcquireAsync(), job.AcquireAsync())) { }",
        "Task<Lease> Take() => job.AcquireAsync(); Action work = () => { using (Take()) { } };",
        "var lease = job.AcquireAsync(); using (lease) { }",
        "var task = job.AcquireAsync(); using var lease = task;",
        "Task<Lease> lease; using (lease = job.AcquireAsync()) { }",
        "using (job.RunWithResultAsync((_, _) => Task.FromResult(1))) { }",
        "using (job.RunAsync((_, _) => Task.CompletedTask)) { }",
        "using (job.FencedAsync(database, (_, _, _) => Task.CompletedTask)) { }",
        "using var call = job.Acquire().FencedAsync(database, (_, _) => Task.FromResult(1));",
        "using (Fence.FencedAsync(\"job\", 1, database, (_, _) => Task.CompletedTask)) { }",
    ];

    private static readonly string[] Correct =
    [
        "using (job.Acquire()) using (await job.AcquireAsync()) { }",
        "var run = job.RunAsync((_, _) => Task.FromResult(1)); run = Task.CompletedTask;",
        "await using (await job.AcquireAsync()) { }",
        "using (await job.FencedAsync(database, (_, _, _) => Task.FromResult(Stream.Null))) { }",
        "await using var lease = await job.TryAcquireAsync().ConfigureAwait(false);",
        "await using var lease = job.AcquireAsync().Result;",
        "using var task = job.AcquireAsync(); await using var lease = await task;",
        "using (var task = job.AcquireAsync()) await task.GetAwaiter().GetResult().DisposeAsync();",
        "var task = job.AcquireAsync(); using (task) await Task.WhenAll(task, Task.Delay(1));",
        "using (await Task.WhenAny(job.AcquireAsync())) { }",
        "using var store = await LockStore.ConnectAsync(\"\");",
        "Task<int> AcquireAsync() => Task.FromResult(1); using (AcquireAsync()) { }",
    ];

    private static Assembly Library => Assembly.Load("Tenure.Analyzers");

    [Test(StoreKind.Folder)]
    private static async Task OnlyAUsingWithoutAwaitGetsAWarning(Sandbox _)
    {
        var sources = Slips.Concat(Correct).Select((body, index) => CSharpSyntaxTree.ParseText(
            $$"""
            using System; using System.IO; using System.Threading.Tasks; using Tenure;
            class Case{{index}} { async Task Run(DistributedLock job, Election election, FencedDatabase database) { {{body}} } }
            """,
            path: body));
        string[] libraries = ["System.Private.CoreLib", "System.Runtime", "System.Console", "System.Data.Common", "Tenure"];
        var references = libraries.Select(name => MetadataReference.CreateFromFile(Assembly.Load(name).Location));
        var analyzer = (DiagnosticAnalyzer)Library.CreateInstance("Tenure.Analyzers.MissingAwaitAnalyzer")!;
        var found = await CSharpCompilation.Create("Cases", sources, references, new(OutputKind.DynamicallyLinkedLibrary))
            .WithAnalyzers([analyzer]).GetAllDiagnosticsAsync();

        // AD0001 is a crash of the analyser.
        Equal("", string.Join('\n', found.Where(one => one.Severity == DiagnosticSeverity.Error || one.Id == "AD0001")));
        var warned = found.Where(one => one.Id == "TENURE001").Select(one => one.Location.SourceTree!.FilePath);
        Equal(string.Join('\n', Slips.Order()), string.Join('\n', warned.Order()));
    }

    [Test(StoreKind.Folder)]
    private static Task ItNeedsNoRecentCompiler(Sandbox _)
    {
        That(Library.GetReferencedAssemblies().All(reference => reference.Version == new Version(4, 0, 0, 0)));
        return Task.CompletedTask;
    }
}
