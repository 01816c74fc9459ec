using System.Collections;
using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace Tenure.Tests.Provider;

internal sealed class Parameter : DbParameter
{
    public override DbType DbType { get; set; }

    public override ParameterDirection Direction { get; set; }

    public override bool IsNullable { get; set; }

    [AllowNull]
    public override string ParameterName { get; set; } = "";

    [AllowNull]
    public override string SourceColumn { get; set; } = "";

    public override object? Value { get; set; }

    public override bool SourceColumnNullMapping { get; set; }

    public override int Size { get; set; }

    public override void ResetDbType() => DbType = default;
}

internal sealed class Parameters : DbParameterCollection
{
    private readonly List<DbParameter> all = [];

    public override int Count => all.Count;

    public override object SyncRoot => all;

    private IList Untyped => all;

    public override int Add(object value) => Untyped.Add(value);

    public override void AddRange(Array values) => all.AddRange(values.Cast<DbParameter>());

    public override void Clear() => all.Clear();

    public override bool Contains(object value) => Untyped.Contains(value);

    public override bool Contains(string value) => IndexOf(value) >= 0;

    public override void CopyTo(Array array, int index) => Untyped.CopyTo(array, index);

    public override IEnumerator GetEnumerator() => all.GetEnumerator();

    public override int IndexOf(object value) => Untyped.IndexOf(value);

    public override int IndexOf(string parameterName) => all.FindIndex(parameter => parameter.ParameterName == parameterName);

    public override void Insert(int index, object value) => Untyped.Insert(index, value);

    public override void Remove(object value) => Untyped.Remove(value);

    public override void RemoveAt(int index) => all.RemoveAt(index);

    public override void RemoveAt(string parameterName) => all.RemoveAt(IndexOf(parameterName));

    protected override DbParameter GetParameter(int index) => all[index];

    protected override DbParameter GetParameter(string parameterName) => all[IndexOf(parameterName)];

    protected override void SetParameter(int index, DbParameter value) => all[index] = value;

    protected override void SetParameter(string parameterName, DbParameter value) => all[IndexOf(parameterName)] = value;
}
