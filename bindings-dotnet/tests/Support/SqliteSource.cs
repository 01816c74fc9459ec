using System.Data.Common;
using System.Reflection;

namespace Tenure.Tests;

/// <summary>A file behind Debian's provider for SQLite. That is loaded at run time, so that the other tests build without it.</summary>
internal sealed class SqliteSource(string file) : DbDataSource
{
    private const string Provider = "/usr/lib/mono/4.5/Mono.Data.Sqlite.dll";

    // The provider retries on a busy file for this long, which no test outlasts. `Default` keeps the file's journal mode.
    public override string ConnectionString => $"Data Source={file};Default Timeout=3600;Journal Mode=Default";

    protected override DbConnection CreateDbConnection()
    {
        var type = Assembly.LoadFrom(Provider).GetType("Mono.Data.Sqlite.SqliteConnection", throwOnError: true)!;
        return (DbConnection)Activator.CreateInstance(type, ConnectionString)!;
    }
}
