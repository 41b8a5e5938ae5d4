using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Lets deserialization use non-public setters. Such a setter is called only if the property would otherwise not have
/// the stored value, for example from the constructor.
/// </summary>
internal static class PrivateSetters
{
    /// <summary>
    /// Decides whether the deserialization on this thread calls a setter. Its argument is a function that later checks
    /// whether the property has the stored value. If this is null, all setters are called.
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
        // Deserialize repeatedly, starting without any non-public setter and enabling those whose values were not
        // restored. A setter call is identified by its position in the call order, which is the same in every pass.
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
            _isNeeded = null; // Retry with all setters: the type's own code may depend on a skipped value.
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
