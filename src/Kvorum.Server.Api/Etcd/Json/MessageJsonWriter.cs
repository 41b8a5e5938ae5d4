using System.Collections;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Etcd.Json;

/// <summary>
/// Writes protobuf messages as JSON the way etcd's gateway does: field names as in the .proto files, 64-bit numbers as
/// strings, bytes as base64, and enums by name. Fields with default values are omitted.
/// </summary>
internal static class MessageJsonWriter
{
    public static void Write(Utf8JsonWriter json, IMessage message)
    {
        foreach (var _ in WriteInSteps(json, message))
        {
            // Enumerating does the writing.
        }
    }

    /// <summary>
    /// Writes a message incrementally. After each list item, and after each part of a large value, it yields the number
    /// of bytes that the writer has not flushed yet.
    /// </summary>
    public static IEnumerable<int> WriteInSteps(Utf8JsonWriter json, IMessage message)
    {
        json.WriteStartObject();
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            if (IsSet(field, message))
            {
                json.WritePropertyName(field.Name);
                foreach (var pending in WriteValue(json, field, field.Accessor.GetValue(message)))
                {
                    yield return pending;
                }
            }
        }

        json.WriteEndObject();
    }

    private static bool IsSet(FieldDescriptor field, IMessage message)
    {
        if (field.ContainingOneof is { } oneof)
        {
            return oneof.Accessor.GetCaseFieldDescriptor(message) == field;
        }

        return field.Accessor.GetValue(message) switch
        {
            null => false,
            IList items => items.Count > 0,
            string text => text.Length > 0,
            ByteString bytes => !bytes.IsEmpty,
            bool flag => flag,
            long number => number != 0,
            ulong number => number != 0,
            int number => number != 0,
            uint number => number != 0,
            Enum value => Convert.ToInt32(value, CultureInfo.InvariantCulture) != 0,
            _ => true,
        };
    }

    private static IEnumerable<int> WriteList(Utf8JsonWriter json, FieldDescriptor field, IList values)
    {
        json.WriteStartArray();
        foreach (var value in values)
        {
            foreach (var pending in WriteValue(json, field, value))
            {
                yield return pending;
            }

            yield return json.BytesPending;
        }

        json.WriteEndArray();
    }

    private static IEnumerable<int> WriteSlices(Utf8JsonWriter json, ReadOnlyMemory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var length = Math.Min(bytes.Length, ServerLimits.SliceBytes);
            json.WriteBase64StringSegment(bytes.Span[..length], isFinalSegment: length == bytes.Length);
            bytes = bytes[length..];
            yield return json.BytesPending;
        }
    }

    private static IEnumerable<int> WriteValue(Utf8JsonWriter json, FieldDescriptor field, object value)
    {
        switch (value)
        {
            case IMessage message: return WriteInSteps(json, message);
            case IList values: return WriteList(json, field, values);
            case ByteString { Length: > ServerLimits.SliceBytes } bytes: return WriteSlices(json, bytes.Memory);
            case string text:
                json.WriteStringValue(text);
                break;
            case ByteString bytes:
                json.WriteBase64StringValue(bytes.Span);
                break;
            case bool flag:
                json.WriteBooleanValue(flag);
                break;
            case long number:
                json.WriteStringValue(number.ToString(CultureInfo.InvariantCulture));
                break;
            case ulong number:
                json.WriteStringValue(number.ToString(CultureInfo.InvariantCulture));
                break;
            case int number:
                json.WriteNumberValue(number);
                break;
            case uint number:
                json.WriteNumberValue(number);
                break;
            case Enum:
                WriteEnum(json, field, Convert.ToInt32(value, CultureInfo.InvariantCulture));
                break;
            default: throw new NotSupportedException($"Fields of type {value.GetType()} have no JSON mapping.");
        }

        return [];
    }

    private static void WriteEnum(Utf8JsonWriter json, FieldDescriptor field, int number)
    {
        if (field.EnumType.FindValueByNumber(number) is { } known)
        {
            json.WriteStringValue(known.Name);
        }
        else
        {
            json.WriteNumberValue(number);
        }
    }
}
