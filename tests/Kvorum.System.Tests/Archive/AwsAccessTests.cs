using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Kvorum.Server.Tests.Security;
using Microsoft.AspNetCore.Http;

namespace Kvorum.SystemTests.Archive;

/// <summary>
/// The program finds credentials, region and endpoint where the AWS command line does. One mock on loopback is the
/// token services and an empty bucket, because the real server knows no session tokens.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class AwsAccessTests : IAsyncDisposable
{
    private const string Role = "arn:aws:iam::000000000000:role/test";
    private const string Keys = "aws_access_key_id = base\naws_secret_access_key = base-secret\n";
    private const string Web = $"AWS_ROLE_ARN={Role} AWS_WEB_IDENTITY_TOKEN_FILE=";
    private const string Chain = $"[profile base]\n{Keys}[default]\nrole_arn = {Role}\nsource_profile = base\n";
    private const string ProcessChain =
        $"[profile base]\ncredential_process = /bin/cat ~/keys\n[default]\nrole_arn = {Role}\nsource_profile = base\n";

    private const string SignOn = "[default]\nsso_session = s\nsso_account_id = 1\nsso_role_name = r\n"
        + "[sso-session s]\nsso_region = eu-west-1\nsso_start_url = http://127.0.0.1/start\n";

    private readonly TemporaryDirectory _home = new();
    private readonly DistantBucket _mock = new(target: 0);
    private readonly ConcurrentQueue<string> _signers = [];

    public async ValueTask DisposeAsync()
    {
        await _mock.DisposeAsync();
        _home.Dispose();
    }

    /// <param name="expected">The key and the region of the request to the bucket.</param>
    [Theory]
    [InlineData("AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=x", $"[default]\n{Keys}", "env us-east-1")]
    [InlineData("AWS_DEFAULT_REGION=eu-north-1", $"[default]\n{Keys}region = eu-west-3", "base eu-north-1")]
    [InlineData("AWS_PROFILE=site", $"[profile site]\n{Keys}region = eu-west-3", "base eu-west-3")]
    [InlineData("AWS_REGION=zone-a", "[default]\ncredential_process = /bin/cat ~/keys", "process zone-a")]
    [InlineData($"{Web}~/token", "[default]\ncredential_process = /bin/cat ~/keys", "web us-east-1")]
    [InlineData($"{Web}token", $"[default]\n{Keys}", "web us-east-1")]
    [InlineData("", $"[default]\nrole_arn = {Role}\nweb_identity_token_file = ~/token", "web us-east-1")]
    [InlineData("", ProcessChain, "assumed-by-process us-east-1")]
    [InlineData("", Chain, "assumed-by-base us-east-1")]
    [InlineData("AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/container", "", "container us-east-1")]
    [InlineData("", SignOn, "sign-on us-east-1")]
    public async Task Credentials_and_region_are_found(string variables, string config, string expected)
    {
        var errors = await ListAsync(variables, config);

        Assert.Contains("expected an archive, found no timeline", errors);
        Assert.Equal(expected, Assert.Single(_signers.Distinct()));
    }

    [Theory]
    [InlineData("AWS_PROFILE=typo", $"[default]\n{Keys}", "'typo' of AWS_PROFILE does not exist")]
    [InlineData("", "[default]\ncredential_process = /bin/false", "credential_process failed")]
    [InlineData($"{Web}~/absent", $"[default]\n{Keys}", "the token file cannot be read")]
    [InlineData($"{Web}~/keys", "", "the token service refused them (AccessDenied)")]
    public async Task A_failed_lookup_names_its_cause_and_takes_no_other_credentials(
        string variables, string config, string expected)
    {
        Assert.Contains(expected, await ListAsync(variables, config));
        Assert.Empty(_signers);
    }

    [Theory]
    [InlineData("AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=x", "[default]\nca_bundle = ~/ca", "found no timeline")]
    [InlineData($"AWS_PROFILE=p {Web}~/token", "[profile p]\nca_bundle = ~/ca", "found no timeline")]
    [InlineData("AWS_CA_BUNDLE=~/ca", $"[default]\n{Keys}ca_bundle = ~/absent", "found no timeline")]
    [InlineData("", $"[default]\n{Keys}ca_bundle = ~/absent", "is not trusted")]
    [InlineData("", $"[default]\n{Keys}[profile other]\nca_bundle = ~/ca", "is not trusted")]
    public async Task A_private_authority_comes_from_the_variable_or_the_profile(
        string variables, string config, string expected)
    {
        using var authority = new TestCertificates();
        var files = authority.Issue("bucket");
        using var certificate = X509Certificate2.CreateFromPemFile(files.CertificatePath!, files.KeyPath); // Issued.
        await using var secured = new DistantBucket(target: 0, certificate) { Intercept = AnswerAsync };
        File.Copy(authority.RootPath, _home.At("ca"));

        Assert.Contains(expected, await ListAsync($"AWS_ENDPOINT_URL={secured.Endpoint} {variables}", config));
    }

    [Fact]
    public async Task A_node_takes_up_rotated_keys()
    {
        _mock.Intercept = AnswerAsync;
        var file = _home.At("credentials");
        await File.WriteAllTextAsync(file, $"[default]\n{Keys}");
        Dictionary<string, string> variables = new()
        {
            ["HOME"] = _home.Path,
            ["AWS_SHARED_CREDENTIALS_FILE"] = file,
            ["AWS_ENDPOINT_URL"] = _mock.Endpoint,
            ["no_proxy"] = "127.0.0.1",
        };
        using var cluster = Cluster.Start(1, variables, "--archive", "s3://bucket/prefix");
        await Wait.UntilAsync("the first key", Wait.Usual, () => _signers.Contains("base us-east-1"));

        await File.WriteAllTextAsync(file, $"[default]\n{Keys.Replace("base", "next")}");

        await Wait.UntilAsync("the next key", Wait.Usual, () => _signers.Contains("next us-east-1"));
    }

    private static string Granted(string action, string key) => $"""
        <{action}Response><{action}Result><Credentials><AccessKeyId>{key}</AccessKeyId>
        <SecretAccessKey>x</SecretAccessKey><SessionToken>x</SessionToken>
        <Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></{action}Result></{action}Response>
        """;

    private static string KeysInJson(string key) => $$"""
        {"Version":1,"AccessKeyId":"{{key}}","SecretAccessKey":"x","Token":"x","Expiration":"2099-01-01T00:00:00Z"}
        """;

    private async Task AnswerAsync(HttpContext context)
    {
        var signer = Regex.Match($"{context.Request.Headers.Authorization}", @"Credential=([^/]+)/\d+/([^/]+)/").Groups;
        var form = context.Request.HasFormContentType ? await context.Request.ReadFormAsync() : FormCollection.Empty;
        if (context.Request.Query.ContainsKey("list-type"))
        {
            _signers.Enqueue($"{signer[1]} {signer[2]}");
        }

        var (status, body) = ($"{form["Action"]}", context.Request.Path.Value?.TrimEnd('/')) switch
        {
            ("AssumeRole" and var action, _) => (200, Granted(action, $"assumed-by-{signer[1]}")),
            ([_, ..] action, _) when form["WebIdentityToken"] == "a-token" => (200, Granted(action, "web")),
            (_, "/container") => (200, KeysInJson("container")),
            (_, "/federation/credentials") => (200, """
                {"roleCredentials":{"accessKeyId":"sign-on","secretAccessKey":"x","sessionToken":"x",
                "expiration":4070908800000}}
                """),
            (_, "/bucket") => (200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"),
            _ => (403, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"),
        };
        await DistantBucket.AnswerAsync(context, status, body);
    }

    private async Task<string> ListAsync(string variables, string config)
    {
        _mock.Intercept = AnswerAsync;
#pragma warning disable CA5350 // The AWS command line names its cache files so.
        var session = Convert.ToHexStringLower(SHA1.HashData("s"u8));
#pragma warning restore CA5350
        Directory.CreateDirectory(_home.At(".aws/sso/cache"));
        await File.WriteAllTextAsync(
            _home.At($".aws/sso/cache/{session}.json"), """{"accessToken":"x","expiresAt":"2099-01-01T00:00:00Z"}""");
        await File.WriteAllTextAsync(_home.At(".aws/config"), config.Replace("~", _home.Path));
        await File.WriteAllTextAsync(_home.At("token"), "a-token");
        await File.WriteAllTextAsync(_home.At("keys"), KeysInJson("process"));
        File.CreateSymbolicLink(_home.At("sh"), "/bin/false"); // In the current directory, so it must not run.

        // AWS_ENDPOINT_URL applies to every service.
        var all = $"HOME=~ AWS_EC2_METADATA_DISABLED=true no_proxy=127.0.0.1 AWS_ENDPOINT_URL=MOCK {variables}"
            .Replace("~", _home.Path).Replace("MOCK", _mock.Endpoint).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        using var process = KvorumProcess.Start(
            "env", ["--chdir", _home.Path, .. all, KvorumProcess.Binary, "backup", "list", "s3://bucket/prefix"],
            new Dictionary<string, string>());
        Assert.Equal(1, await process.WaitForExitAsync(2 * Wait.Usual));
        return process.Errors;
    }
}
