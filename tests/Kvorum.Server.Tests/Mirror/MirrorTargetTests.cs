using Kvorum.Server.Mirror;

namespace Kvorum.Server.Tests.Mirror;

public sealed class MirrorTargetTests
{
    [Fact]
    public void A_url_says_where_and_how()
    {
        var target = MirrorTarget.Parse(
            "redis://me:p%40ss%3A@10.0.0.7:7000/3?prefix=a%26b%3A&lists=true&takeover=false");

        Assert.Equal(("10.0.0.7", 7000, 3), (target.Host, target.Port, target.Database));
        Assert.Equal(("me", "p@ss:", "a&b:"), (target.User, target.Password, target.Prefix));
        Assert.Equal((true, false), (target.HasLists, target.TakesOver));
        Assert.Equal("redis://10.0.0.7:7000/3?prefix=a%26b%3A", target.ToString());
    }

    [Fact]
    public void What_a_url_leaves_out_is_as_usual()
    {
        var target = MirrorTarget.Parse("redis://localhost");

        Assert.Equal(new MirrorTarget("localhost", 6379, 0), target);
        Assert.Equal("redis://[::1]:6379/0", MirrorTarget.Parse("redis://[::1]").ToString());
    }

    [Theory]
    [InlineData("localhost:6379", "redis://")]
    [InlineData("http://localhost:6379", "redis://")]
    [InlineData("redis://localhost?cacert=ca.pem", "cacert requires rediss://")]
    [InlineData("rediss://localhost?key=key.pem", "key requires cert")]
    [InlineData("redis://localhost/db", "'db' is not a database number")]
    [InlineData("redis://secret@localhost", "a user without a password")]
    [InlineData("redis://localhost?prefix=", "a prefix has 1 to 1024 bytes")]
    [InlineData("redis://localhost?lists=yes", "lists is true or false, not 'yes'")]
    [InlineData("redis://localhost?ttl=1", "'ttl' is not an option")]
    public void A_wrong_url_is_refused_and_the_message_says_why(string url, string expected) =>
        Assert.Contains(
            expected, Assert.Throws<FormatException>(() => MirrorTarget.Parse(url)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData(new byte[] { 0x70, 0, 0x77, 0 }, "a zero byte")]
    [InlineData(new byte[] { 0x70, 0xF6 }, "text in UTF-8")]
    public void A_password_file_in_another_encoding_is_refused(byte[] content, string cause)
    {
        using var directory = new TemporaryDirectory();
        var path = directory.At("password");
        File.WriteAllBytes(path, content);
        var target = MirrorTarget.Parse($"redis://localhost?password-file={Uri.EscapeDataString(path)}");

        var message = Assert.Throws<ArgumentException>(target.LoadPassword).Message;

        Assert.Contains(path, message);
        Assert.Contains(cause, message);
    }
}
