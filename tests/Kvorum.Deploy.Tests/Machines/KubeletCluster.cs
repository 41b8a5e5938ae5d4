namespace Kvorum.Deploy.Tests.Machines;

/// <summary>Kubernetes with one emulated node, and the chart's values that suit its speed.</summary>
internal static class KubeletCluster
{
    public const string Image = "registry.example/kvorum";

    /// <summary>
    /// A healthy member can miss a probe, and a drain may evict it as it becomes unready. The scaling job's default
    /// deadline suits Helm's default timeout, which <see cref="Patiently"/> raises.
    /// </summary>
    public const string LongerLimits = "--set probes.startupTimeoutSeconds=30,probes.livenessTimeoutSeconds=30,"
        + "probes.readinessTimeoutSeconds=30,scaling.deadlineSeconds=960";

    /// <summary>The scaling job exceeds its fixed time limits with the default CPU limit or no CPU request.</summary>
    public const string FasterCommands =
        "--set commandResources.limits.memory=128Mi,commandResources.requests.cpu=150m";

    /// <summary>The election timeout also scales the time limit of a member's readiness check.</summary>
    public const string SlowerTimers = "--set settings.election-timeout=5000,settings.heartbeat-interval=250";

    /// <summary>Starts the cluster and runs a scene. If that fails, it prints the pods' state and logs.</summary>
    public static async Task RunAsync(Site site, ContainerImage image, Func<Task> scene)
    {
        await StartAsync(site, image);
        try
        {
            await scene();
        }
        catch (Exception)
        {
            site.Report((await site.TryRunAsync("""
                kubectl get pods --output wide
                kubectl events | tail -n 40
                kubectl get pods --output name | xargs -rn 1 timeout 30 kubectl logs --prefix --tail 20
                """)).Output);
            throw;
        }
    }

    /// <summary>The guide's lines with longer time limits.</summary>
    public static string Patiently(string lines) =>
        lines.Replace("--wait", "--wait --timeout 20m").Replace("kvorum status", "kvorum status --timeout 2m");

    /// <summary>At the writer's usual rate, the members leave too little CPU to start a pod.</summary>
    public static async Task<AcknowledgedWrites> StartWritesAsync(Site site, string curlOptions = "")
    {
        var url = await site.RunAsync("kubectl get service kvorum --output jsonpath=http://{.spec.clusterIP}:2379");
        return await AcknowledgedWrites.StartAsync(site, [url], $"--rate 30/m {curlOptions}");
    }

    private static async Task StartAsync(Site site, ContainerImage image)
    {
        foreach (var (program, package) in new[]
        {
            ("kube-apiserver", "kubernetes-server"), ("kubectl", "kubernetes-client"), ("helm", "kubernetes-helm"),
            ("kubelet", "kubernetes-node"), ("coredns", "coredns"),
        })
        {
            Tool.Require(program, $"conda-forge package {package}");
        }

        await image.ExportAsync(Path.Combine(site.Files, "images"), ("kvorum", $"{Image}:my-tag"));
        await site.RunAsync("""
            cp $(command -v kubelet kube-proxy kubelet.sh) .
            pause.sh images/pause
            control-plane.sh
            """);

        // .NET 11 is precompiled for x86-64-v3. On an older CPU, the discovery pods must compile much of it again.
        var machine = (await site.BootAsync(1, memoryMiB: 6144, cpus: 3, cpuModel: "Haswell"))[0];
        await machine.RunAsync($"/mnt/kubelet.sh; ctr --namespace k8s.io images tag {Image}:{{my,new}}-tag");
        await site.UntilAsync("kubectl wait node/m1 --for condition=Ready --timeout 0");

        // The kubelet keeps the number of CPUs from its start, so the default requests of five members still fit.
        await machine.RunAsync("echo 0 | tee /sys/devices/system/cpu/cpu[12]/online");
        site.Report("the node is ready");
    }
}
