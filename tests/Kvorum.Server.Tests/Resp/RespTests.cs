using System.Buffers;
using System.Text;
using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Tests.Resp;

/// <summary>Values of the Redis protocol, to bytes and back, wherever the bytes are cut.</summary>
public sealed class RespTests
{
    /// <summary>Every kind, nothing, nested, and bytes that look like the protocol's own.</summary>
    private const string Stream =
        "+OK\r\n-ERR no\r\n:-42\r\n$5\r\na\r\nb$\r\n$0\r\n\r\n$-1\r\n*-1\r\n*0\r\n"
        + "*3\r\n:1\r\n*2\r\n$2\r\nhi\r\n*1\r\n+x\r\n$-1\r\n:9223372036854775807\r\n";

    private static byte[] Bytes => Encoding.UTF8.GetBytes(Stream);

    [Fact]
    public void What_was_read_is_written_as_it_came()
    {
        Assert.Equal(Stream, Written(Read([Bytes])));
    }

    [Fact]
    public void Two_pieces_cut_anywhere_are_read_as_one()
    {
        for (var cut = 0; cut <= Bytes.Length; cut++)
        {
            Assert.Equal(Stream, Written(Read([Bytes[..cut], Bytes[cut..]])));
        }
    }

    [Fact]
    public void Three_pieces_cut_anywhere_are_read_as_one()
    {
        for (var first = 0; first <= Bytes.Length; first++)
        {
            for (var second = first; second <= Bytes.Length; second++)
            {
                Assert.Equal(Stream, Written(Read([Bytes[..first], Bytes[first..second], Bytes[second..]])));
            }
        }
    }

    [Fact]
    public void Single_bytes_are_read_as_one_stream()
    {
        Assert.Equal(Stream, Written(Read([.. Bytes.Select(one => new[] { one })])));
    }

    [Fact]
    public void A_value_comes_out_with_its_last_byte_and_not_before()
    {
        var reader = new RespReader();
        var value = Encoding.UTF8.GetBytes("*2\r\n$3\r\nabc\r\n:7\r\n");
        for (var i = 0; i < value.Length; i++)
        {
            Assert.False(reader.TryRead(out _));
            reader.Add(value.AsSpan(i, 1));
            Assert.False(reader.IsAtStart);
        }

        Assert.True(reader.TryRead(out var read));
        Assert.Equal("abc", read.Items[0].Text);
        Assert.Equal(7, read.Items[1].Integer);
        Assert.True(reader.IsAtStart);
    }

    [Theory]
    [InlineData("HTTP/1.1 400 Bad Request\r\n", "that begins with +, -, :, $ or *, found 'HTTP/1.1 400")]
    [InlineData("+OK\n", "expected a line that ends with CR LF, found '+OK'")]
    [InlineData("+O\rK\r\n", "expected a line that ends with CR LF, found '+O.K.'")]
    [InlineData("\r\n", "found an empty line")]
    [InlineData(":1x\r\n", "expected a whole number, found ':1x'")]
    [InlineData(":\r\n", "expected a whole number, found ':'")]
    [InlineData("$-2\r\n", "expected a length, found '$-2'")]
    [InlineData("$11\r\n", "expected a length of at most 10, found '$11'")]
    [InlineData("$2\r\nabcd", "expected a line break after the 2 bytes")]
    [InlineData("*5\r\n", "expected a length of at most 4, found '*5'")]
    [InlineData("*2\r\n*3\r\n", "expected at most 4 items in a value")]
    [InlineData("*1\r\n*1\r\n*1\r\n", "expected at most 2 arrays in each other")]
    [InlineData("*3\r\n$10\r\n0123456789\r\n$10\r\n0123456789\r\n$1\r\n", "expected at most 20 bytes in a value")]
    [InlineData("+01234567890123456789012345678901234", "expected lines of at most 32 bytes")]
    public void Wrong_input_is_refused_and_the_message_says_what_was_found(string input, string expected)
    {
        var limits = new RespLimits
        {
            LineBytesMax = 32,
            BulkBytesMax = 10,
            ValueBytesMax = 20,
            ItemsMax = 4,
            DepthMax = 2,
        };
        var reader = new RespReader(limits);
        reader.Add(Encoding.UTF8.GetBytes(input));
        var refusal = Assert.Throws<RespException>(() => reader.TryRead(out _));
        Assert.Contains(expected, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_limits_hold_for_each_value_and_not_for_the_stream()
    {
        var reader = new RespReader(new RespLimits { ItemsMax = 2, ValueBytesMax = 4 });
        for (var i = 0; i < 100; i++)
        {
            reader.Add("*2\r\n$2\r\nab\r\n$2\r\ncd\r\n"u8);
            Assert.True(reader.TryRead(out var value));
            Assert.Equal(2, value.Items.Count);
        }
    }

    [Fact]
    public void A_simple_string_with_a_line_break_is_not_written()
    {
        var output = new ArrayBufferWriter<byte>();
        Assert.Throws<ArgumentException>(() => RespWriter.Write(output, RespValue.OfSimple("a\r\n+b"u8.ToArray())));
        Assert.Throws<ArgumentException>(() => RespWriter.Write(output, default));
        Assert.Equal(0, output.WrittenCount);
    }

    private static List<RespValue> Read(IEnumerable<byte[]> pieces)
    {
        var reader = new RespReader();
        var values = new List<RespValue>();
        foreach (var piece in pieces)
        {
            reader.Add(piece);
            while (reader.TryRead(out var value))
            {
                values.Add(value);
            }
        }

        Assert.True(reader.IsAtStart);
        return values;
    }

    private static string Written(IEnumerable<RespValue> values)
    {
        var output = new ArrayBufferWriter<byte>();
        foreach (var value in values)
        {
            RespWriter.Write(output, value);
        }

        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
