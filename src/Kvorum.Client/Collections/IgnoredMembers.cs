using System.Reflection;

namespace Kvorum.Client;

/// <summary>
/// Gives a deserialized copy the state that is not meant to survive a round trip: that of members which are marked as
/// not serialized, or declared as <c>object</c>. A computed property that is then the same as in the original was
/// derived from that state, so its change is intended.
/// </summary>
internal static class IgnoredMembers
{
    public static void Copy(WrittenObject original, object copy, bool seesPrivateFields)
    {
        if (ReferenceEquals(original.Value, copy))
        {
            return; // The value and its copy share this object, and no setter may run on the value.
        }

        foreach (var member in JsonMembers.IgnoredBy(original.Type))
        {
            if (member is FieldInfo field && (field.IsPublic || seesPrivateFields))
            {
                field.SetValue(copy, field.GetValue(original.Value));
            }
            else if (member is PropertyInfo { CanRead: true, CanWrite: true } property && IsSafeToCopy(property))
            {
                JsonContracts.Try(() =>
                {
                    property.SetValue(copy, property.GetValue(original.Value));
                    return copy;
                });
            }
        }
    }

    /// <summary>Handwritten accessors of an object might load data, or link the copy to the original.</summary>
    private static bool IsSafeToCopy(PropertyInfo property) => JsonMembers.IsAutomatic(property)
        || property.PropertyType.IsValueType || property.PropertyType == typeof(string);
}
