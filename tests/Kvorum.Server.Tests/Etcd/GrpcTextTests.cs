using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Tests.Etcd;

public sealed class GrpcTextTests
{
    [Theory]
    [InlineData("a+b is 100%41")]
    [InlineData("größe\n\U0001F375")]
    public void A_status_message_survives_its_encoding(string message) =>
        Assert.Equal(message, GrpcText.Decode(GrpcText.Encode(message)));

    [Theory]
    [InlineData("100%")]
    [InlineData("%2 %zz")]
    [InlineData("%FF")]
    public void An_invalid_escape_is_left_unchanged(string encoded) => Assert.Equal(encoded, GrpcText.Decode(encoded));
}
