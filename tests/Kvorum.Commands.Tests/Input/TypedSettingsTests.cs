using System.Text;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Shell;
using Kvorum.Commands.Up;
using Kvorum.Server;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Tests.Input;

/// <summary>A value or file gives the result of its clean form, or a message that names the cause.</summary>
public sealed class TypedSettingsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _warnings = [];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("\"", "\"")]
    [InlineData("'", "'\r")]
    [InlineData("", "\r")]
    [InlineData(" ", " \n")]
    [InlineData("\uFEFF", "\u00a0")]
    [InlineData("“", "”")]
    public void Quotes_and_white_space_around_a_value_are_ignored(string before, string after)
    {
        var path = _directory.At("my data");
        (string Name, string Text)[] clean =
        [
            ("NAME", "n1"), ("DATA_DIR", path), ("KEY_FILE", path), ("CERT_FILE", ""), ("LAB", "True"),
            ("JOIN", "a:1,https://b:2,[::1]:3"), ("ELECTION_TIMEOUT", "2s"), ("PEER_CERT_ALLOWED_CN", "peer"),
        ];
        var settings = Read([.. clean.Select(given => (given.Name, before + given.Text + after))]);
        Assert.Equal(
            ("n1", path, true, 2.0, "peer"),
            (settings.Name, settings.DataDir, settings.HasLab, settings.Server.ElectionTimeout.TotalSeconds,
                settings.Server.PeerTls.AllowedCommonName));
        Assert.Equal(new TlsFiles { KeyPath = path }, settings.Server.ClientTls);
        Assert.Equal(
            ["http://a:1/", "https://b:2/", "http://[::1]:3/"],
            settings.Server.JoinUrls.Select(url => url.AbsoluteUri));

        var embedded = new KvorumOptions { DataPath = $"{before}data{after}", PeerUrl = new Uri("http://a:1") };
        embedded.JoinUrls.Add(new Uri("localhost:2"));
        var options = EmbeddedOptions.Of(embedded, "", _directory.Path);
        Assert.Equal((_directory.At("data"), new Uri("http://localhost:2")), (options.DataPath, options.JoinUrls[0]));
    }

    [Theory]
    [InlineData("\"/volume", "a stray quote, found '\"/volume'")]
    [InlineData("\"/volume\"/data", "a stray quote")]
    [InlineData("/volume\r/data", @"a control character, found '/volume\r/data'")]
    [InlineData("/volume\u00a0/data", @"white space around a name, found '/volume\u00a0/data'")]
    [InlineData("/volume # fast disk", "a trailing comment")]
    [InlineData("~kvorum/data", "an unexpanded '~'")]
    [InlineData("$HOME/data", "an unexpanded variable")]
    [InlineData("/volume/node-$(POD_NAME)", "an unexpanded variable")]
    [InlineData("=/volume", "a leading '='")]
    [InlineData(@"C:\data", @"backslash, found 'C:\\data'")]
    [InlineData("file:///volume", "URL scheme")]
    [InlineData("\"\"", "not empty")]
    public void An_unclear_path_is_refused_with_the_cause(string text, string expected)
    {
        Assert.Contains(expected, Assert.Throws<UsageException>(() => Read(("DATA_DIR", text))).Message);
        var options = Read().ToServerOptions() with { DataPath = text };
        Assert.Contains(expected, Assert.Throws<ArgumentException>(() => OptionCheck.Resolve(options)).Message);
    }

    [Fact]
    public void A_new_directory_may_have_an_existing_parent_of_any_name()
    {
        var path = Path.Combine(Directory.CreateDirectory(_directory.At("$James'")).FullName, "data");
        Assert.Equal(path, Read(("DATA_DIR", path)).DataDir);
    }

    [Fact]
    public void The_token_stays_as_typed_with_a_warning_because_the_cluster_id_depends_on_it()
    {
        Assert.Equal("t\r", Read(("INITIAL_CLUSTER_TOKEN", "t\r")).Server.InitialClusterToken);
        Assert.Contains(@"'t\r'", Assert.Single(_warnings));
    }

    [Fact]
    public void A_variable_behind_a_byte_order_mark_is_reported()
    {
        Dictionary<string, string> environment = new() { ["\uFEFFKVORUM_NAME"] = "n1" };
        ServeSettingsReader.Read(new Dictionary<string, string>(), environment, _warnings);
        Assert.Contains(@"'\ufeffKVORUM_NAME'", Assert.Single(_warnings));
    }

    [Fact]
    public void With_certificates_an_endpoint_without_a_scheme_uses_tls() => Assert.Equal(
        ["https://a:1/", "http://b:2/"],
        SettingText.Endpoints("\"a:1\", \"http://b:2\",", usesTls: true).Select(url => url.AbsoluteUri));

    [Fact]
    public void Json_files_are_read_however_they_were_saved()
    {
        var path = _directory.At(ClusterFile.Name);
        Assert.All(SavedForms.Of("{\n// comment\n\"data-dir\": \"größe\",\n}\n"), saved =>
        {
            File.WriteAllBytes(path, saved);
            Assert.Equal("größe", Read(("CONFIG_FILE", $"\"{path}\"\r")).DataDir);
        });
        Assert.All(SavedForms.Of("{\"format\": 1, \"nodes\": 3,\n\"port\": \"7\", \"token\": \"t\"}"), saved =>
        {
            File.WriteAllBytes(path, saved);
            var settings = new UpSettings(_directory.Path, null, null, false, "table");
            Assert.Equal(new ClusterFile(3, 7, "t"), ClusterFile.LoadOrCreate(settings));
        });
    }

    [Theory]
    [InlineData("{\n\"name\": \"ö\"}", "expected text in UTF-8")]
    [InlineData("\u00ef\u00bb\u00bf{\"name\": \"ö\"}", "expected text in UTF-8")]
    [InlineData("\u00ff\u00fe{\0}", "expected text in UTF-16")]
    [InlineData("{\n\n\u00c2\u00a0}", @"'\u00a0' in line 3")]
    [InlineData("{\0}\0", "in line 1")]
    [InlineData("{\"name\": \"\\ud800\"}", "surrogate")]
    public void An_unreadable_settings_file_is_refused_with_the_cause(string bytes, string expected)
    {
        var path = _directory.At("settings.json");
        File.WriteAllBytes(path, Encoding.Latin1.GetBytes(bytes));
        var message = Assert.Throws<UsageException>(() => Read(("CONFIG_FILE", path))).Message;
        Assert.Contains(expected, message);
        Assert.Contains(path, message);
    }

    [Fact]
    public void A_script_is_read_however_it_was_saved()
    {
        Assert.All(
            SavedForms.Of("# \"comment\ninsert a größe\nget a"),
            saved => Assert.Equal(["insert a größe", "get a"], Commands(saved)));
        Assert.Equal(["insert a \"1\r2\""], Commands("insert a \"1\r2\"\r\n"u8.ToArray()));
    }

    [Theory]
    [InlineData("get a\r\ninsert a ö")]
    [InlineData("\u00ef\u00bb\u00bfinsert a ö\n")]
    [InlineData("insert a \u00c3")]
    public void A_script_that_is_not_valid_text_is_refused(string bytes)
    {
        var refusal = Assert.Throws<UsageException>(() => Commands(Encoding.Latin1.GetBytes(bytes)));
        Assert.Contains("stdin: expected text in UTF-8", refusal.Message);
    }

    private static List<string> Commands(byte[] saved)
    {
        using var script = new ScriptReader(new MemoryStream(saved), Encoding.UTF8);
        var lines = new List<string>();
        while (script.ReadLine() is { } line)
        {
            lines.Add(line);
        }

        return lines.FindAll(line => line.Length > 0);
    }

    private ServeSettings Read(params (string Name, string Text)[] variables) => ServeSettingsReader.Read(
        new Dictionary<string, string>(),
        variables.ToDictionary(given => $"KVORUM_{given.Name}", given => given.Text),
        _warnings);
}
