using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Lets deserialization use non-public setters. Such a setter is called only if the property does not get its value
/// from the JSON in some other way, such as through the constructor.
/// </summary>
internal static class PrivateSetters
{
    /// <summary>
    /// A callback that decides whether the deserialization running on this thread should call a non-public setter. If
    /// the field is null, all setters are called. The callback receives a function that it can call later to check
    /// whether the property ended up with the value from the JSON.
    /// </summary>
    [ThreadStatic]
    private static Func<Func<bool>, bool>? _isNeeded;

    public static void AddTo(JsonPropertyInfo property)
    {
        if (property is { Get: { } get, Set: null, AttributeProvider: PropertyInfo { SetMethod: { } setter } })
        {
            property.Set = (target, value) =>
            {
                if (_isNeeded?.Invoke(() => AreEqual(property, get(target), value)) ?? true)
                {
                    setter.Invoke(target, BindingFlags.DoNotWrapExceptions, binder: null, [value], culture: null);
                }
            };
        }
    }

    public static T? Read<T>(ReadOnlySpan<byte> json, JsonTypeInfo<T> type)
    {
        // Deserialize in several passes. The first calls no non-public setter. Each later pass also calls the setters
        // of the properties that did not get their value from the JSON. A setter call is identified by its position in
        // the order of calls, which is the same in every pass.
        var outer = _isNeeded;
        var calls = new List<Func<bool>>();
        var needed = new HashSet<int>();
        _isNeeded = isRestored =>
        {
            calls.Add(isRestored);
            return needed.Contains(calls.Count - 1);
        };
        try
        {
            while (true)
            {
                var value = JsonSerializer.Deserialize(json, type);
                var count = needed.Count;
                needed.UnionWith(Enumerable.Range(0, calls.Count).Where(i => !needed.Contains(i) && !calls[i]()));
                if (needed.Count == count)
                {
                    return value;
                }

                calls.Clear();
            }
        }
        catch (Exception) when (calls.Count > 0)
        {
            _isNeeded = null; // Retry and call every setter: the type may rely on a setter that was skipped.
            return JsonSerializer.Deserialize(json, type);
        }
        finally
        {
            _isNeeded = outer;
        }
    }

    private static bool AreEqual(JsonPropertyInfo property, object? one, object? other)
    {
        var type = property.Options.GetTypeInfo(property.PropertyType);
        return property.CustomConverter is null
            ? JsonSerializer.Serialize(one, type) == JsonSerializer.Serialize(other, type)
            : Equals(one, other);
    }
}
