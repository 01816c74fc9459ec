namespace Tenure;

/// <summary>The kind of database that has the data of a fenced transaction.</summary>
public enum DatabaseKind
{
    /// <summary>PostgreSQL.</summary>
    Postgres = 1,

    /// <summary>MySQL or MariaDB.</summary>
    MySql = 2,

    /// <summary>SQLite.</summary>
    Sqlite = 3,
}
