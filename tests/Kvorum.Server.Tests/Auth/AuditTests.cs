using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Server.Auth;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Peers;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

public sealed class AuditTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Administration_and_refusals_are_recorded_and_secrets_appear_nowhere(bool auditsWrites)
    {
        await using var cluster = await StartAsync(1, options => options with
        {
            Auth = options.Auth with { AuditLogPath = _path, AuditsWrites = auditsWrites, JoinPassword = "ssword:of" },
        });
        var server = cluster.Nodes.Servers[0];
        var token = await cluster.LogInAsync("alice");
        await cluster.OkAsync(token, "PUT /v1/kv/app/a", 1);
        await cluster.StatusAsync(token, "GET /v1/kv/%22%0A%3C");
        await cluster.StatusAsync(Basic("alice", PasswordOf("bob")), "GET /");
        await cluster.StatusAsync(null, "POST /v1/auth/login", new { name = PasswordOf("alice"), password = "" });
        await cluster.OkAsync(Root, "POST /v3/maintenance/hash", new { });
        using var raw = new TcpClient("127.0.0.1", cluster.Nodes.ClientPort(1));
        raw.GetStream().Write(Encoding.UTF8.GetBytes($"GET / HTTP/1.1\r\nAuthorization : {token}\r\n\r\n"));
        await cluster.Nodes.Logs.WaitForAsync("Invalid request header");
        var pages = await Task.WhenAll(
            "/ /metrics /admin/status /dashboard/recording".Split(' ')
                .Select(path => cluster.AskAsync(Root, $"GET {path}")));
        await server.StopAsync();

        var lines = Lines("user address action result target role key");
        Assert.Superset(
            new HashSet<string>
            {
                "127.0.0.1 UserAdd ok alice", "127.0.0.1 RoleGrantPermission ok app app/", "root 127.0.0.1 Hash ok",
                "alice 127.0.0.1 Authenticate ok", "alice 127.0.0.1 GET /v1/kv/{key} permission-denied \"\n<",
                "alice 127.0.0.1 GET / wrong-password", "127.0.0.1 POST /v1/auth/login wrong-password",
            },
            lines.ToHashSet());
        Assert.Equal(auditsWrites, lines.Contains("alice 127.0.0.1 PUT /v1/kv/{key} ok app/a"));

        Assert.All(pages, page => Assert.Equal(200, page.Status));
        var shown = string.Concat(pages) + string.Concat(cluster.Nodes.Logs.Messages) + File.ReadAllText(_path)
            + server.Context.Options;
        Assert.All(
            ["ssword:of", "$2a$", token, Root[6..]],
            secret => Assert.DoesNotContain(secret, shown, StringComparison.Ordinal));
        var stored = Directory.GetFiles(server.Context.Options.DataPath, "*.wal", SearchOption.AllDirectories)
            .Select(file => File.ReadAllText(file, Encoding.Latin1)).Single();
        Assert.Equal(
            (true, false, false), (stored.Contains("$2a$"), stored.Contains("ssword:"), stored.Contains(token)));
    }

    [Fact]
    public void Events_lost_to_a_flood_are_counted_and_those_of_a_failing_disk_are_kept()
    {
        using var logs = new RecordingLoggers();
        var log = new AuditLog(_path, new(logs, TimeProvider.System), logs, TimeProvider.System);
        File.Delete(_path);
        Directory.CreateDirectory(_path);
        log.Add(new AuditEvent("root", null, "UserAdd", "ok"));
        log.Flush();
        Assert.True(log.IsFailing);
        Directory.Delete(_path);

        for (var i = 0; i < 150; i++)
        {
            log.Add(new AuditEvent(null, null, "Put", "NoCredentials") { IsRefusal = true });
        }

        log.Add(new AuditEvent("root", null, "UserDelete", "ok"));
        log.Flush();

        var lines = Lines("action result target");
        Assert.Equal(
            ["UserAdd ok", "Put no-credentials", "UserDelete ok", "audit dropped 50"], [lines[0], .. lines[100..]]);
        Assert.Single(logs.Messages);
    }

    [Fact]
    public async Task A_line_says_what_ran_and_which_revision_it_made()
    {
        await using var cluster = await StartAuditedAsync();
        var key = Base64("app/limit");
        object put = new { request_put = new { key } }, get = new { request_range = new { key } };
        object delete = new { request_delete_range = new { key } };
        object[] isNew = [new { key, target = "VERSION", version = 0 }];
        var create = new { compare = isNew, success = new[] { put }, failure = new[] { get } };
        object[] nested = [new { request_txn = create }];
        (string Call, object Body, string Expected)[] writes =
        [
            ("txn", create, "ok true true: put true, get false"),
            ("txn", create, "precondition-failed false false: put false, get true"),
            ("txn", new { success = nested }, "ok true false: put false, get true"),
            ("txn", new { compare = isNew, success = nested, failure = new[] { delete } },
                "ok false true: put false, get false, delete true"),
            ("txn", new { success = new[] { delete } }, "ok true false: delete true"),
            ("deleterange", new { key }, "ok false delete: "),
            ("put", new { key }, "ok true put: "),
        ];

        foreach (var (call, body, expected) in writes)
        {
            var response = await cluster.OkAsync(Alice, $"POST /v3/kv/{call}", body);
            var count = Array.FindIndex(writes, write => write.Expected == expected) + 1;
            await LabCluster.WaitAsync("the line", () => Written().Length == count);

            var line = JsonNode.Parse(Written()[^1]);
            var operations = (line?["operations"]?.AsArray() ?? []).Select(one => Fields(one, "kind ran"));
            Assert.Equal(expected, $"{Fields(line, "result succeeded changed kind")}: {string.Join(", ", operations)}");
            Assert.Equal($"{response?["header"]?["revision"]}", $"{line?["revision"]}");
        }

        string[] Written() => [.. File.ReadAllText(_path).Split('\n')[..^1].Where(line => line.Contains("app/limit"))];
    }

    [Fact]
    public async Task A_write_is_recorded_however_long_its_line_is()
    {
        await using var cluster = await StartAuditedAsync();
        var longKey = "app/" + new string('+', 1_000);
        var read = new { request_range = new { key = Base64(longKey) } };
        var reads = new { request_txn = new { success = Enumerable.Repeat(read, 30) } };
        var put = new { request_put = new { key = Base64("app/price"), value = Base64("0") } };

        await cluster.OkAsync(
            Alice, "POST /v3/kv/txn", new { success = new[] { put }, failure = Enumerable.Repeat(reads, 25) });

        await LabCluster.WaitAsync(
            "the line's end", () => File.ReadAllText(_path).Split('\n')[..^1].Any(text => text.Contains("app/price")));
        var line = Assert.Single(File.ReadLines(_path), text => text.Contains("app/price"));
        Assert.True(line.Length > 4 << 20);
        var operations = Assert.IsType<JsonArray>(JsonNode.Parse(line)?["operations"]);
        Assert.Equal(
            Enumerable.Repeat(longKey, 25 * 30).Prepend("app/price"),
            operations.Select(operation => operation?["key"]?.ToString() ?? ""));
    }

    [Fact]
    public async Task Writes_are_refused_while_the_file_fails_and_none_goes_unrecorded()
    {
        await using var cluster = await StartAuditedAsync();
        var audit = Assert.IsType<AuditLog>(cluster.Nodes.Servers[0].Context.Gate.Audit);
        await BreakAsync("first");
        Assert.Equal(429, await cluster.StatusAsync(Alice, "PUT /v1/kv/app/refused", 1));
        Assert.Equal(429, await cluster.StatusAsync(Alice, "POST /v3/kv/put", new { key = Base64("app/refused") }));
        Assert.Equal(429, await cluster.StatusAsync(Root, "POST /v3/auth/role/add", new { name = "refused" }));
        Assert.Equal(404, await cluster.StatusAsync(Alice, "GET /v1/kv/app/refused"));

        Directory.Delete(_path);
        await LabCluster.WaitAsync("a writable file", () => !audit.IsFailing);
        Assert.Contains("ok app/first", Lines("result key"));

        await BreakAsync("last");
        await cluster.Nodes.Servers[0].StopAsync();
        Directory.Delete(_path);
        await cluster.Nodes.Logs.WaitForAsync("app/last");

        async Task BreakAsync(string key)
        {
            File.Delete(_path);
            Directory.CreateDirectory(_path);
            await cluster.OkAsync(Alice, $"PUT /v1/kv/app/{key}", 1);
            await LabCluster.WaitAsync("the failure", () => audit.IsFailing);
        }
    }

    [Fact]
    public async Task A_full_queue_refuses_changes_and_keeps_those_it_admitted()
    {
        using var logs = new RecordingLoggers();
        var log = new AuditLog(_path, new(logs, TimeProvider.System), logs, TimeProvider.System);
        var key = new byte[2_000];
        var change = new AuditEvent("\u0001", null, "DeleteRange", "ok") { Command = new Kv.DeleteRange(key, key) };
        Assert.InRange(change.ToLine(DateTimeOffset.MaxValue).Length, 12_000, change.LineBytesMax);
        var count = (int)((AuditLog.PendingBytesMax + change.LineBytesMax - 1) / change.LineBytesMax);
        var reserved = Enumerable.Range(0, count).Select(_ => log.Reserve(change, needsFile: true)).ToArray();

        Assert.True(Assert.Throws<Node.OverloadedException>(() => log.Reserve(change, needsFile: true)).IsSafeToRetry);

        await Task.WhenAll(reserved.Select(bytes => log.RecordAsync(change, bytes)));
        log.Close();
        Assert.Equal(count, File.ReadLines(_path).Count());
        Assert.Equal(change.LineBytesMax, log.Reserve(change, needsFile: true));
    }

    public void Dispose() => File.Delete(_path);

    private Task<SecuredCluster> StartAuditedAsync() => StartAsync(
        1, options => options with { Auth = options.Auth with { AuditLogPath = _path, AuditsWrites = true } });

    private string[] Lines(string fields) =>
    [
        .. File.ReadLines(_path).Where(line => line.Length > 0).Select(line => JsonNode.Parse(line))
            .Select(line => Fields(line, fields)),
    ];

    private static string Fields(JsonNode? json, string names) =>
        string.Join(' ', names.Split(' ').Select(name => json?[name]).OfType<JsonNode>());
}
