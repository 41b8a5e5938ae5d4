using Kvorum.Harness.Bench.Http2;

namespace Kvorum.Commands.Tests.Bench;

/// <summary>Header blocks as servers write them; the examples are those of RFC 7541, appendix C.</summary>
public sealed class HeaderReaderTests
{
    private static readonly byte[] GrpcStatusFive = [0x40, 11, .. "grpc-status"u8, 1, (byte)'5'];

    [Theory]
    [InlineData("f1e3c2e5f23a6ba0ab90f4ff", "www.example.com")]
    [InlineData("a8eb10649cbf", "no-cache")]
    [InlineData("aec3771a4b", "private")]
    [InlineData("d07abe941054d444a8200595040b8166e082a62d1bff", "Mon, 21 Oct 2013 20:13:21 GMT")]
    [InlineData("9d29ad171863c78f0b97c8e9ae82ae43d3", "https://www.example.com")]
    public void A_shortened_text_is_read(string encoded, string text) =>
        Assert.Equal(text, HuffmanText.Decode(Convert.FromHexString(encoded)));

    [Theory]
    [InlineData("aec3771a40")] // ends with zeros
    [InlineData("aec3771a4bff")] // more than seven bits of padding
    [InlineData("ffffffff")] // the end of a text in its middle
    public void A_text_with_a_wrong_end_is_refused(string encoded) =>
        Assert.Throws<InvalidDataException>(() => HuffmanText.Decode(Convert.FromHexString(encoded)));

    [Fact]
    public void A_field_sent_once_is_known_by_its_number_afterwards()
    {
        var reader = new HeaderReader();
        Assert.Equal("NotFound: ", FailureOf(reader, [0x88, .. GrpcStatusFive]));

        // Another field pushes it one place back.
        Assert.Equal("NotFound: ", FailureOf(reader, [0x88, 0x40, 1, (byte)'a', 1, (byte)'b', 0x80 | 63]));
        Assert.Equal("a response without grpc-status", FailureOf(reader, [0x88, 0x80 | 62]));
    }

    [Fact]
    public async Task The_headers_of_an_unknown_stream_are_read_and_still_fill_the_table()
    {
        var reader = new HeaderReader();
        byte[] block = [0x88, 0x00, 1, (byte)'a', 1, (byte)'b', .. GrpcStatusFive];

        var cancel = TestContext.Current.CancellationToken;
        await Task.Run(() => reader.Read(block, stream: null), cancel).WaitAsync(Wait.Usual, cancel);

        Assert.Equal("NotFound: ", FailureOf(reader, [0x88, 0x80 | 62]));
    }

    [Fact]
    public void A_smaller_table_forgets_its_oldest_fields()
    {
        var reader = new HeaderReader();
        _ = FailureOf(reader, GrpcStatusFive);

        // "Table of 20 bytes": less than an entry has.
        Assert.Throws<InvalidDataException>(() => FailureOf(reader, [0x20 | 20, 0x80 | 62]));
    }

    private static string? FailureOf(HeaderReader reader, byte[] block)
    {
        var stream = new GrpcStream();
        stream.Begin(1, sendWindow: 0);
        reader.Read(block, stream);
        return stream.Failure;
    }
}
