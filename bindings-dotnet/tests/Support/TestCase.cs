using System.Reflection;

namespace Tenure.Tests;

/// <summary>One run of a test method, on one store or database.</summary>
internal sealed record TestCase(string Name, StoreKind Store, Func<Sandbox, Task> Body)
{
    public static IEnumerable<TestCase> Of(MethodInfo method)
    {
        var name = $"{method.DeclaringType!.Name}.{method.Name}";
        foreach (var store in method.GetCustomAttribute<TestAttribute>()?.Stores ?? [])
            yield return new($"{name} [{store}]", store, method.CreateDelegate<Func<Sandbox, Task>>());
        foreach (var kind in method.GetCustomAttribute<DatabaseTestAttribute>()?.Kinds ?? [])
            yield return new($"{name} [{kind}]", StoreKind.Folder, box => RunOnDatabaseAsync(method, kind, box));
    }

    private static async Task RunOnDatabaseAsync(MethodInfo method, DatabaseKind kind, Sandbox box)
    {
        using var bank = new Bank(kind, box);
        await bank.OpenAsync();
        await method.CreateDelegate<Func<Bank, Task>>()(bank);
    }
}
