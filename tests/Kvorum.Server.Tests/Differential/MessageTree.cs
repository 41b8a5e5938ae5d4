using System.Collections;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Differential;

/// <summary>What is done to any message, whatever its fields: it is made comparable, shorter, or readable.</summary>
internal static class MessageTree
{
    /// <summary>
    /// A revision in a planned request counts from the one its sequence begins at, so that the sequence can be played
    /// again later: it stands as this number and the distance.
    /// </summary>
    private const long Origin = 1L << 50;

    private const long DistanceMax = 1L << 30;

    public static long FromOrigin(long distance) => Origin + distance;

    /// <summary>The request as it is sent: with revisions that count from <paramref name="origin"/>.</summary>
    public static IMessage Resolve(IMessage planned, long origin)
    {
        var request = Clone(planned);
        foreach (var message in WithNested(request))
        {
            foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
            {
                if (field.FieldType is FieldType.Int64 && !field.IsRepeated
                    && field.Accessor.GetValue(message) is long value && IsFromOrigin(value))
                {
                    field.Accessor.SetValue(message, origin + value - Origin);
                }
            }
        }

        return request;
    }

    /// <summary>Takes out what must differ between two clusters.</summary>
    public static void RemoveIdentity(IMessage response)
    {
        foreach (var header in WithNested(response).OfType<ResponseHeader>())
        {
            header.ClusterId = 0;
            header.MemberId = 0;
            header.RaftTerm = 0;
        }
    }

    /// <summary>The message with one part less, in every way there is.</summary>
    public static IEnumerable<IMessage> Shorter(IMessage message)
    {
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (field.IsRepeated)
            {
                var list = (IList)value;
                for (var i = 0; i < list.Count; i++)
                {
                    yield return Changed(message, field, parts => parts.RemoveAt(i));
                    foreach (var part in list[i] is IMessage nested ? Shorter(nested) : [])
                    {
                        yield return Changed(message, field, parts => parts[i] = part);
                    }
                }
            }
            else if (IsSet(field, message, value))
            {
                var without = Clone(message);
                field.Accessor.Clear(without);
                yield return without;
                foreach (var part in value is IMessage nested ? Shorter(nested) : [])
                {
                    var changed = Clone(message);
                    field.Accessor.SetValue(changed, part);
                    yield return changed;
                }
            }
        }
    }

    public static string Text(IMessage message)
    {
        var text = new StringBuilder(message.Descriptor.Name).Append(" {");
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (field.IsRepeated)
            {
                foreach (var item in (IList)value)
                {
                    text.Append(CultureInfo.InvariantCulture, $" {field.Name}: {Text(item)}");
                }
            }
            else if (IsSet(field, message, value))
            {
                text.Append(CultureInfo.InvariantCulture, $" {field.Name}: {Text(value)}");
            }
        }

        return text.Append(" }").ToString();
    }

    private static string Text(object? value) => value switch
    {
        IMessage message => Text(message),
        ByteString { Length: > 64 } bytes => $"{Quoted(ByteString.CopyFrom(bytes.Span[..8]))}… ({bytes.Length} bytes)",
        ByteString bytes => Quoted(bytes),
        long number when IsFromOrigin(number) => $"origin{number - Origin:+0;-0;+0}",
        _ => Convert.ToString(value, CultureInfo.InvariantCulture) ?? "",
    };

    private static string Quoted(ByteString bytes)
    {
        var text = new StringBuilder("\"");
        foreach (var one in bytes.Span)
        {
            text.Append(one is >= 0x20 and < 0x7F ? ((char)one).ToString() : $"\\x{one:x2}");
        }

        return text.Append('"').ToString();
    }

    private static bool IsFromOrigin(long value) => Math.Abs(value - Origin) <= DistanceMax;

    private static bool IsSet(FieldDescriptor field, IMessage message, object? value) => field switch
    {
        { RealContainingOneof: { } union } => union.Accessor.GetCaseFieldDescriptor(message) == field,
        { FieldType: FieldType.Message } => value is not null,
        _ => value switch
        {
            ByteString bytes => !bytes.IsEmpty,
            string text => text.Length > 0,
            bool flag => flag,
            Enum number => Convert.ToInt32(number, CultureInfo.InvariantCulture) != 0,
            _ => Convert.ToDecimal(value, CultureInfo.InvariantCulture) != 0,
        },
    };

    private static IMessage Clone(IMessage message) => message.Descriptor.Parser.ParseFrom(message.ToByteString());

    private static IMessage Changed(IMessage message, FieldDescriptor field, Action<IList> change)
    {
        var changed = Clone(message);
        change((IList)field.Accessor.GetValue(changed));
        return changed;
    }

    private static IEnumerable<IMessage> WithNested(IMessage message)
    {
        yield return message;
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            if (field.FieldType is not FieldType.Message)
            {
                continue;
            }

            var value = field.Accessor.GetValue(message);
            var parts = field.IsRepeated ? ((IList)value).Cast<IMessage>() : value is IMessage one ? [one] : [];
            foreach (var nested in parts.SelectMany(WithNested))
            {
                yield return nested;
            }
        }
    }
}
