using System.Numerics;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>What the Helm guide says about security, as lines for an operator's shell beside any kubelet.</summary>
/// <param name="shell">Runs lines up to the first that fails.</param>
/// <param name="until">Repeats lines until they succeed, while a cluster may have no leader.</param>
/// <param name="address">Where that shell reaches a pod's port, as HOST:PORT.</param>
internal sealed class SecuritySteps(
    Func<string, Task<(int Code, string Output)>> shell, Func<string, Task> until, Func<int, int, Task<string>> address)
{
    public const string LastOpenRelease = "0.9";

    /// <summary>An application's user, who may write every key.</summary>
    public const string User = "alice", Password = "secret";

    private const string CheapPasswords = "--set settings.bcrypt-cost=4";
    private const string Curl = "curl --silent --show-error --max-time 60";
    private const int ClientPort = 2379, PeerPort = 2380;

    private static string Installation => GuidePage.Lines(Chart.Guide, "Kvorum in Kubernetes")[0];

    public Task InstallAsync(string flags) => RunAsync($"{Installation} {CheapPasswords} {flags}");

    public Task InstallOpenAsync(string chart, string flags = "") =>
        RunAsync($"{Installation.Replace(Chart.Folder, chart)} {CheapPasswords} {flags}");

    public async Task AddUserAsync()
    {
        var post = $"{Curl} --fail-with-body http://{await address(0, ClientPort)}/v3/auth";
        await RunAsync($$$"""
            {{{post}}}/role/add --json '{"name": "all"}'
            {{{post}}}/role/grant --json '{"name": "all", "perm": {"permType": 2, "key": "AA==", "range_end": "AA=="}}'
            {{{post}}}/user/add --json '{"name": "{{{User}}}", "password": "{{{Password}}}"}'
            {{{post}}}/user/grant --json '{"user": "{{{User}}}", "role": "all"}'
            {{{post.Replace("/v3/auth", "/v1/kv/probe")}}} --user {{{User}}}:{{{Password}}} --request PUT --data x
            """);
    }

    public Task SecureAsync(string flags = "") =>
        RunAsync($"{Assert.Single(GuidePage.Lines(Chart.Guide, "From open to secure"))} {flags}");

    /// <summary>Root and the release's certificate get in. Nobody else reads, writes or is greeted as a peer.</summary>
    public async Task AssertSecureAsync(
        int pod, string root = "kvorum-root-password", string peers = "kvorum-peer-certificate")
    {
        var url = $"http://{await address(pod, ClientPort)}/v1/kv/probe";
        var password = Assert.Single(GuidePage.Lines(Chart.Guide, "Security")).Replace("kvorum-root-password", root);
        await until($"{Curl} --fail-with-body --user \"root:$({password})\" --request PUT --data x {url}");
        var anonymous = $"{Curl} --output /dev/null --write-out '%{{http_code}} ' {url}";
        Assert.Equal("401 401", await RunAsync($"{anonymous}; {anonymous} --request PUT --data y"));

        var port = await address(pod, PeerPort);
        var tls = $"openssl s_client -quiet -connect {port}";
        var certified = $"{tls} -cert peer.pem -key peer.pem";
        await until($$"""
            kubectl get secret {{peers}} --output 'jsonpath={.data.tls\.crt}{"\n"}{.data.tls\.key}' |
              while read -r part || [ -n "$part" ]; do base64 -d <<< "$part"; done > peer.pem
            {{Greet(certified)}}
            """);
        Assert.Equal("refused refused refused", await RunAsync($"""
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kvorum-peer \
              -keyout - > peer.pem 2> /dev/null
            {string.Join('\n', ((string[])[certified, tls, Plaintext(port)]).Select(
                caller => $"{Greet(caller)} && printf 'greeted ' || printf 'refused '"))}
            """));
    }

    /// <summary>The same callers get in.</summary>
    public async Task AssertOpenAsync(int pod)
    {
        var url = $"http://{await address(pod, ClientPort)}/v1/kv/probe";
        await until($"{Curl} --fail-with-body --request PUT --data x {url}");
        await until(Greet(Plaintext(await address(pod, PeerPort))));
    }

    public async Task<string> RunAsync(string lines)
    {
        var (code, output) = await shell(lines);
        Assert.True(code == 0, $"{lines}\nexit code {code}\n{output}");
        return output;
    }

    private static string Plaintext(string address) => $"curl --silent telnet://{address}";

    /// <summary>Succeeds if a member introduces itself to the hello of zeros in docs/internals/formats.md.</summary>
    private static string Greet(string caller)
    {
        byte[] hello = [.. WithChecksum([.. "KVPH"u8, 2, .. new byte[67]]), .. WithChecksum([0, 0])];
        return $"{{ base64 -d <<< {Convert.ToBase64String(hello)} | timeout 60 {caller} 2> /dev/null || true; }} "
            + "| grep --text kvorum-nodes > /dev/null";

        static byte[] WithChecksum(byte[] bytes) =>
            [.. bytes, .. BitConverter.GetBytes(~bytes.Aggregate(uint.MaxValue, BitOperations.Crc32C))];
    }
}
