using System.CommandLine;
using System.Text;
using Kvorum.Cli;
using Kvorum.Commands.Client;
using Kvorum.Commands.Up;

namespace Kvorum.Commands.Tests.Input;

/// <summary>Where the command line gets passwords and certificates.</summary>
public sealed class CredentialTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    [Fact]
    public void Every_command_with_endpoints_takes_a_user()
    {
        var without = All(CommandLine.Root()).Where(command => Has(command, "--endpoints") && !Has(command, "--user"));

        Assert.Equal("reset-root", Assert.Single(without).Name);

        static IEnumerable<Command> All(Command command) => [command, .. command.Subcommands.SelectMany(All)];
        static bool Has(Command command, string name) => command.Options.Any(option => option.Name == name);
    }

    [Theory]
    [InlineData("utf-8", "")]
    [InlineData("utf-8", "\r\n\r\n")]
    [InlineData("utf-16", "\r\n")]
    public void A_password_file_may_have_a_byte_order_mark_and_line_endings(string encoding, string end)
    {
        File.WriteAllText(_directory.At("p"), $"\"pä ss:#\"{end}", Encoding.GetEncoding(encoding));

        Assert.Equal("\"pä ss:#\"", LoginOptions.Resolve("a", _directory.At("p"), _ => "other")?.Password);
    }

    [Theory]
    [InlineData("\n", "found 0")]
    [InlineData("root\ns3cret\n", "found 2")]
    [InlineData("s3cret \n", "white space")]
    [InlineData("s3cretä\n", "UTF-8")]
    [InlineData("\u00ef\u00bb\u00bfs3cretä\n", "UTF-8")]
    [InlineData("s\03\0", "control character")]
    public void An_unclear_password_file_is_rejected_without_its_content(string text, string cause)
    {
        File.WriteAllText(_directory.At("p"), text, Encoding.Latin1);

        var error = Assert.Throws<UsageException>(() => PasswordFile.Read("--password-file", _directory.At("p")));

        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a:b:c", "root", "a", "b:c")]
    [InlineData("a", null, "a", "inherited")]
    [InlineData(null, "root", "root", "inherited")]
    [InlineData(null, "root:x", "root", "x")]
    [InlineData(null, null, null, null)]
    public void Flags_override_the_environment(string? flag, string? variable, string? user, string? password)
    {
        var login = LoginOptions.Resolve(flag, file: null, name => name == "KVORUM_USER" ? variable : "inherited");

        Assert.Equal((user, password), (login?.UserName, login?.Password));
    }

    [Fact]
    public void Local_certificates_are_kept_until_they_are_damaged_or_about_to_expire()
    {
        var (certificates, now) = (new LocalCertificates(_directory.Path), DateTimeOffset.UtcNow);

        Assert.True(certificates.Ensure(now));
        Assert.False(certificates.Ensure(now.AddDays(690)));
        File.WriteAllText(_directory.At("tls/node.key"), "");
        Assert.True(certificates.Ensure(now));
        Assert.True(certificates.Ensure(now.AddDays(710)));
    }

    public void Dispose() => _directory.Dispose();
}
