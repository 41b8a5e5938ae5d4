using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Extends a JSON contract so that it reads more of what it writes.</summary>
internal static class JsonContracts
{
    /// <param name="original">The options without fields, with which older values were written.</param>
    public static void Complete(JsonTypeInfo type, JsonSerializerOptions original)
    {
        foreach (var property in type.Properties)
        {
            if (property is { Get: not null, Set: null, AttributeProvider: PropertyInfo { SetMethod: { } setter } })
            {
                property.Set = (target, value) =>
                    setter.Invoke(target, BindingFlags.DoNotWrapExceptions, binder: null, [value], culture: null);
            }

            if (property is { IsRequired: true, AttributeProvider: FieldInfo }
                && !original.GetTypeInfo(type.Type).Properties.Any(known => known.Name == property.Name))
            {
                property.IsRequired = false;
            }
        }
    }
}
