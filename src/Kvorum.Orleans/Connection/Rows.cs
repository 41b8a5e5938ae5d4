using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>The JSON values of the membership and reminder tables.</summary>
internal static class Rows
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { RequireAllProperties } },
    };

    public static Bytes Encode<T>(T row) => JsonSerializer.SerializeToUtf8Bytes(row, Json);

    public static T Decode<T>(KeyValue item)
    {
        try
        {
            return JsonSerializer.Deserialize<T>(item.Value.Span, Json) ?? throw Foreign(item, "The value is null.");
        }
        catch (JsonException e)
        {
            throw Foreign(item, e.Message);
        }
    }

    public static KvorumProviderException Foreign(KeyValue item, string problem) => new(
        $"Key '{item.Key}' is not a row of an Orleans table; delete it or change KeyPrefix. {problem}",
        isSafeToRetry: true);

    private static void RequireAllProperties(JsonTypeInfo type)
    {
        foreach (var property in type.Properties)
        {
            property.IsRequired = true;
        }
    }
}
