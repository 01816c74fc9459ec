using System.Collections;

namespace Tenure.Joined;

/// <summary>Recognises a context of EF Core, without a reference to it.</summary>
internal static class TrackedEntities
{
    /// <summary>Returns an error for a context that tracks entities. It answers queries with them, and so hides others' writes.</summary>
    public static ArgumentException? Refusal(object? mapper)
    {
        var tracker = mapper?.GetType().GetProperties().FirstOrDefault(property => property.Name == "ChangeTracker")?.GetValue(mapper);
        var entries = tracker?.GetType().GetMethod("Entries", genericParameterCount: 0, Type.EmptyTypes)?.Invoke(tracker, null);
        if (entries is not IEnumerable tracked || !tracked.Cast<object>().Any())
            return null;

        return new(
            "The context tracks entities, which were loaded or changed without the lock. Take every lock before the first query, " +
            "or use a new context.");
    }
}
