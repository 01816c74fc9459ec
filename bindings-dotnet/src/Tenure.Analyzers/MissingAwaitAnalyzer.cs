using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Tenure.Analyzers;

/// <summary>Reports a <c>using</c> of the task that acquires a lock, which compiles because a task is disposable.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
internal sealed class MissingAwaitAnalyzer : DiagnosticAnalyzer
{
    private static readonly DiagnosticDescriptor Rule = new(
        "TENURE001",
        "Await the lock before using it",
        "This task is not awaited, so the code under 'using' runs without the lock: {0}",
        "Reliability",
        DiagnosticSeverity.Warning,
        isEnabledByDefault: true);

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => ImmutableArray.Create(Rule);

    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();

        // The code of a Razor page counts as generated.
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.Analyze | GeneratedCodeAnalysisFlags.ReportDiagnostics);
        context.RegisterOperationAction(found => Check(found, ((IUsingOperation)found.Operation).Resources), OperationKind.Using);
        context.RegisterOperationAction(
            found => Check(found, ((IUsingDeclarationOperation)found.Operation).DeclarationGroup), OperationKind.UsingDeclaration);
    }

    private static void Check(OperationAnalysisContext context, IOperation resource)
    {
        if (VariableOf(resource) is { } variable && MayBeAwaited(variable, resource))
            return;
        if (AdviceFor(resource) is { } advice)
        {
            context.ReportDiagnostic(Diagnostic.Create(Rule, resource.Syntax.GetLocation(), advice));
            return;
        }
        foreach (var value in ValuesOf(resource).Where(value => value is not null))
            Check(context, value);
    }

    /// <summary>Goes by the type, which also covers the application's own helpers. Returns null if nothing is wrong.</summary>
    private static string AdviceFor(IOperation resource) => resource switch
    {
        // The result of Task.WhenAny has completed, and a field can be awaited in another method.
        IAwaitOperation or IFieldReferenceOperation or IPropertyReferenceOperation or IConversionOperation => null,
        { Type: INamedTypeSymbol { Arity: 1 } type } when IsTask(type) && IsLease(type.TypeArguments[0]) =>
            "write 'await using (await ...)' or 'await using var lease = await ...'",
        IInvocationOperation { TargetMethod: { ContainingAssembly.Name: "Tenure" } method }
            when method.Name is "RunAsync" or "RunWithResultAsync" or "FencedAsync" =>
            $"await {method.Name}, and put the work in its callback",
        _ => null,
    };

    /// <summary>Returns the parts of a declaration or an expression that supply what is disposed of.</summary>
    private static IEnumerable<IOperation> ValuesOf(IOperation resource) => resource switch
    {
        IVariableDeclarationGroupOperation group => group.Declarations.SelectMany(declaration => declaration.Declarators),
        IVariableDeclaratorOperation declarator => new[] { declarator.Initializer?.Value },
        ISimpleAssignmentOperation assignment => new[] { assignment.Value },
        IConversionOperation { OperatorMethod: null } conversion => new[] { conversion.Operand },
        IConditionalOperation choice => new[] { choice.WhenTrue, choice.WhenFalse },
        ICoalesceOperation choice => new[] { choice.Value, choice.WhenNull },
        ISwitchExpressionOperation choice => choice.Arms.Select(arm => arm.Value),
        _ => Enumerable.Empty<IOperation>(),
    };

    private static ISymbol VariableOf(IOperation operation) => operation switch
    {
        IVariableDeclaratorOperation declarator => declarator.Symbol,
        ISimpleAssignmentOperation assignment => VariableOf(assignment.Target),
        ILocalReferenceOperation reference => reference.Local,
        IParameterReferenceOperation reference => reference.Parameter,
        _ => null,
    };

    private static bool MayBeAwaited(ISymbol variable, IOperation within) => within.Parent is { } parent
        ? MayBeAwaited(variable, parent)
        : within.Descendants().Any(
            use => use.Type is not null && SymbolEqualityComparer.Default.Equals(VariableOf(use), variable) && MayAwait(use));

    /// <summary>Whether this use of a task waits for it or passes it on. A test for null does neither.</summary>
    private static bool MayAwait(IOperation use) => use.Parent switch
    {
        IConversionOperation conversion => IsTask(conversion.Type) && MayAwait(conversion),
        IPropertyReferenceOperation read => read.Property.Name == "Result",
        IInvocationOperation call => call.TargetMethod.Name is not ("Dispose" or "ToString"),
        ISimpleAssignmentOperation assignment => assignment.Value == use && assignment.Target is not IDiscardOperation,
        IVariableInitializerOperation { Parent.Parent.Parent.Parent: IUsingOperation or IUsingDeclarationOperation } => false,
        IUsingOperation or IExpressionStatementOperation or IBinaryOperation or IIsPatternOperation or IInterpolationOperation => false,
        _ => true,
    };

    private static bool IsTask(ITypeSymbol type) =>
        type?.Name == "Task" && type.ContainingNamespace?.ToDisplayString() == "System.Threading.Tasks";

    private static bool IsLease(ITypeSymbol type) => type switch
    {
        null => false,
        IArrayTypeSymbol array => IsLease(array.ElementType),
        _ => type is { Name: "Lease", ContainingAssembly.Name: "Tenure" } || IsLease(type.BaseType),
    };
}
