using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The three machines of the deployment guide, on the last release. The third uses RocksDB.</summary>
internal sealed class GuideCluster(Site site, IReadOnlyList<Machine> machines)
{
    /// <summary>With these, curl connects as the guide's application.</summary>
    public const string ApplicationOptions = "--cacert ca.crt --cert shop.crt --key shop.key";

    private const string Page = "docs/guide/deploy.md";
    private const string Hosts = "for n in 1 2 3; do echo 10.77.0.$n n$n.example; done";

    private static readonly string[] BucketVariables =
    [
        $"AWS_ENDPOINT_URL_S3=http://{Site.Address}:8333", "AWS_ACCESS_KEY_ID=test",
        "AWS_SECRET_ACCESS_KEY=test-secret", "AWS_EC2_METADATA_DISABLED=true",
    ];

    private static readonly string[] Certificates = GuidePage.Lines(Page, "Create certificates and secrets");
    private static readonly string[] Connection = GuidePage.Lines(Page, "Connect, and add a user for each application");

    public IReadOnlyList<Machine> Machines => machines;

    public IEnumerable<string> Urls => machines.Select(machine => $"https://n{machine.Number}.example:2379");

    public static async Task<GuideCluster> DeployAsync(Site site)
    {
        await site.RunAsync($"(cat /etc/hosts; {Hosts}) > ../hosts; mount --bind ../hosts /etc/hosts");
        await site.RunAsync(string.Join('\n', Certificates));
        await File.WriteAllLinesAsync(Path.Combine(site.Files, "kvorum.env"), BucketVariables);
        var cluster = new GuideCluster(site, await site.BootAsync(3, memoryMiB: 1024));
        await site.StartAsync("bucket", "bucket.sh");
        await site.UntilAsync("test -e ../bucket/ready");
        await Task.WhenAll(cluster.Machines.Select(InstallAsync));
        await cluster.UntilReadyAsync();
        await cluster.OperateAsync([.. Certificates[..(Array.IndexOf(Certificates, "}") + 1)], .. Connection]);
        Assert.Equal("engine", await cluster.Machines[2].RunAsync("cd /var/lib/kvorum && ls -d engine"));
        return cluster;
    }

    /// <summary>Runs lines with the variables that the guide exports. A login alone takes seconds here.</summary>
    public Task<string> OperateAsync(IEnumerable<string> lines) => site.RunAsync(AsOperator(lines.Select(line =>
        line.StartsWith("kvorum ", StringComparison.Ordinal) ? $"{line.Split(" --timeout")[0]} --timeout 5m" : line)));

    public async Task UntilReadyAsync()
    {
        foreach (var machine in machines)
        {
            await site.UntilAsync($"curl -fsS --max-time 10 {machine.Address}:2381/readyz");
        }
    }

    public async Task<Machine> FindLeaderAsync()
    {
        var number = await site.UntilAsync("""
            for n in 1 2 3; do
              grep -qx 'etcd_server_is_leader 1' <(curl -s --max-time 10 n$n.example:2381/metrics) && echo $n && exit
            done
            false
            """);
        return machines[int.Parse(number, provider: null) - 1];
    }

    /// <summary>The guide's last commands: doctor, and the check of the archive.</summary>
    public async Task CheckAsync()
    {
        // There is no time server, and a boot sets the clock only to the second.
        await site.RunAsync("for n in 1 2 3; do machine.sh run $n \"date --set @$(date +%s.%N)\"; done");
        foreach (var line in GuidePage.Lines(Page, "Check the cluster and its backups"))
        {
            site.Report(await site.UntilAsync(AsOperator([line])));
        }
    }

    private static string AsOperator(IEnumerable<string> lines) => string.Join(
        '\n',
        [
            $"export {string.Join(' ', BucketVariables)}",
            .. Connection.Where(line => line.StartsWith("export ", StringComparison.Ordinal)),
            .. lines,
        ]);

    private static async Task InstallAsync(Machine machine)
    {
        var name = $"n{machine.Number}";
        var lines = GuidePage.Lines(Page, "Configure each node", "json")
            .Select(line => line.Contains("\"initial-cluster\"") ? line : line.Replace("n1", name));
        var settings = Assert.IsType<JsonObject>(JsonNode.Parse(string.Concat(lines)));
        if (machine.Number == 3)
        {
            settings["engine"] = "rocksdb";
        }

        await machine.RunAsync($"{Hosts} >> /etc/hosts");
        await DebianPackage.InstallLastAsync(machine);
        await machine.RunAsync($$"""
            cd /mnt
            install -o kvorum -m 600 {,peer-}{{name}}.{crt,key} {,peer-}ca.crt root-password archive.key /etc/kvorum
            install -m 600 kvorum.env /etc/kvorum
            echo {{Site.Quote(settings.ToJsonString())}} > /etc/kvorum/kvorum.json
            {{DebianPackage.Start}}
            """);
    }
}
