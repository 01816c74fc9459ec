namespace Tenure.Ambient;

/// <summary>Quotes the names of locks in messages.</summary>
internal static class Quoting
{
    private const int MaxLength = 200;

    /// <summary>Returns the name in quotation marks, or only its start if it is long.</summary>
    public static string Quote(string name) => name.Length > MaxLength ? $"\"{name[..MaxLength]}...\"" : $"\"{name}\"";
}
