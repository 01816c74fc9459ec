namespace Tenure.Tests;

internal enum StoreKind
{
    Folder,
    Redis,
}

/// <summary>Marks a test, which runs once for each of the stores, or for all if none is given.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class TestAttribute(params StoreKind[] stores) : Attribute
{
    public StoreKind[] Stores => stores.Length > 0 ? stores : Enum.GetValues<StoreKind>();
}
