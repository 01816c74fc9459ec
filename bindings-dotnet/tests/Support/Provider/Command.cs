using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace Tenure.Tests.Provider;

/// <summary>A statement whose parameters are @p1, @p2 and so on, and whose values and cells are all text.</summary>
internal sealed class Command : DbCommand
{
    [AllowNull]
    public override string CommandText { get; set; } = "";

    public override int CommandTimeout { get; set; }

    public override CommandType CommandType { get; set; }

    public override bool DesignTimeVisible { get; set; }

    public override UpdateRowSource UpdatedRowSource { get; set; }

    protected override DbConnection? DbConnection { get; set; }

    protected override DbTransaction? DbTransaction { get; set; }

    protected override DbParameterCollection DbParameterCollection { get; } = new Parameters();

    public override void Cancel() => throw new NotSupportedException();

    public override void Prepare() => throw new NotSupportedException();

    public override int ExecuteNonQuery() => ExecuteNonQueryAsync().GetAwaiter().GetResult();

    public override async Task<int> ExecuteNonQueryAsync(CancellationToken cancellationToken) =>
        (await SendAsync(cancellationToken)).Rows.Count;

    public override object? ExecuteScalar() => ExecuteScalarAsync().GetAwaiter().GetResult();

    public override async Task<object?> ExecuteScalarAsync(CancellationToken cancellationToken) =>
        (await SendAsync(cancellationToken)).Select().FirstOrDefault()?[0];

    protected override DbDataReader ExecuteDbDataReader(CommandBehavior behavior) => ExecuteReaderAsync().GetAwaiter().GetResult();

    protected override async Task<DbDataReader> ExecuteDbDataReaderAsync(CommandBehavior behavior, CancellationToken cancellationToken) =>
        (await SendAsync(cancellationToken)).CreateDataReader();

    protected override DbParameter CreateDbParameter() => new Parameter();

    private Task<DataTable> SendAsync(CancellationToken cancellationToken)
    {
        var values = Enumerable.Range(1, Parameters.Count).Select(number => $"{Parameters[$"@p{number}"].Value}");
        return ((Connection)DbConnection!).ExecuteAsync(CommandText, [.. values], cancellationToken);
    }
}
