using System.Reflection;
using System.Runtime.CompilerServices;
using Tenure.Hosting;

namespace Tenure.Tests;

/// <summary>Compares the public API of both packages with the listings in tests/released.</summary>
internal static class ReleasedApi
{
    private const string Listing = "dotnet.txt";
    private const BindingFlags All = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    /// <summary>With TENURE_RECORD=FOLDER, first writes the current listing into that folder.</summary>
    [Test(StoreKind.Folder)]
    private static async Task EveryReleasedMemberRemains(Sandbox _)
    {
        var current = new[] { typeof(LockStore), typeof(LeaderService) }
            .SelectMany(type => type.Assembly.GetExportedTypes())
            .SelectMany(type => Facts(type).Select(fact => $"{type.FullName}: {fact}"))
            .Order(StringComparer.Ordinal).ToList();
        if (Environment.GetEnvironmentVariable("TENURE_RECORD") is { } folder)
            await File.WriteAllLinesAsync(Path.Combine(folder, Listing), current);
        var released = Directory.GetFiles(Releases(), Listing, SearchOption.AllDirectories).SelectMany(File.ReadLines).ToList();
        That(released.Count > 0);
        var gone = released.Except(current).ToList();
        That(gone.Count == 0, $"these are unchanged:\n{string.Join('\n', gone)}");
    }

    private static string Releases([CallerFilePath] string source = "") => Path.GetFullPath($"{source}/../../../tests/released");

    /// <summary>A compatible change only adds facts, so the members that users must supply also share one.</summary>
    private static IEnumerable<string> Facts(Type type)
    {
        var kind = type.IsInterface ? "interface" : type.IsEnum ? "enum" : type.IsValueType ? "struct" : "class";
        yield return $"{When(type.IsAbstract, type.IsSealed ? "static " : "abstract ")}{kind} in {type.Assembly.GetName().Name}";
        if (!type.IsSealed)
            yield return "is not sealed";
        for (var parent = type.BaseType; parent?.BaseType is not null && type.IsClass; parent = parent.BaseType)
            yield return $"is a {Name(parent)}";
        foreach (var implemented in type.GetInterfaces().Except(type.BaseType?.GetInterfaces() ?? []))
            yield return $"is a {Name(implemented)}";
        foreach (var fact in type.GetMembers(All | BindingFlags.DeclaredOnly).Select(Describe).OfType<string>())
            yield return fact;
        var required = type.GetInterfaces().Where(_ => type.IsInterface).Append(type).SelectMany(owner => owner.GetMembers(All))
            .Where(member => member is MethodInfo { IsAbstract: true } || member.IsDefined(typeof(RequiredMemberAttribute)));
        yield return $"requires {{{string.Join(", ", required.Select(member => member.Name).Order(StringComparer.Ordinal))}}}";
    }

    /// <summary>Returns null for what users cannot see. Properties and events appear as their accessors.</summary>
    private static string? Describe(MemberInfo member) => member switch
    {
        FieldInfo field when field.IsPublic || field.IsFamily || field.IsFamilyOrAssembly =>
            $"{field.Name}: {When(!field.IsPublic, "protected ")}{When(field.IsStatic, "static ")}{When(field.IsInitOnly, "readonly ")}"
            + Name(field.FieldType) + (field.IsLiteral ? $" = {field.GetRawConstantValue()}" : ""),
        MethodBase method when method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly =>
            $"{method.Name}({When(method.IsDefined(typeof(ExtensionAttribute)), "this ")}"
            + $"{string.Join(", ", method.GetParameters().Select(Parameter))}): {When(!method.IsPublic, "protected ")}"
            + When(method.IsStatic, "static ") + When(method.IsVirtual && !method.IsFinal, "virtual ") + Result(method),
        _ => null,
    };

    private static string Parameter(ParameterInfo parameter) =>
        When(parameter.IsOut, "out ") + When(parameter.IsDefined(typeof(ParamArrayAttribute)), "params ")
        + $"{TypeOf(parameter)} {parameter.Name}" + When(parameter.HasDefaultValue, $" = {parameter.RawDefaultValue ?? "default"}");

    private static string Result(MethodBase method) => method is MethodInfo { ReturnParameter: var result }
        ? When(result.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)), "init ") + TypeOf(result)
        : "constructor";

    private static string TypeOf(ParameterInfo parameter) => Name(parameter.ParameterType, new NullabilityInfoContext().Create(parameter));

    private static string Name(Type type, NullabilityInfo? nullability = null)
    {
        if (Nullable.GetUnderlyingType(type) is { } value)
            return $"{Name(value)}?";
        var arguments = type.GenericTypeArguments.Select((argument, i) => Name(argument, nullability?.GenericTypeArguments[i]));
        return type.Name.Split('`')[0] + When(type.IsGenericType, $"<{string.Join(", ", arguments)}>")
            + When(nullability?.ReadState == NullabilityState.Nullable, "?");
    }

    private static string When(bool condition, string text) => condition ? text : "";
}
