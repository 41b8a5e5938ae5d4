using System.Net;
using System.Text.Json.Nodes;
using Kvorum.SystemTests.Kubernetes;

namespace Kvorum.Deploy.Tests.Kubernetes;

[CollectionDefinition(nameof(ControlPlane))]
public sealed class ControlPlaneUsers : ICollectionFixture<ControlPlane>;

/// <summary>An API server on one node, started by the first test that needs it.</summary>
public sealed class ControlPlane : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private KvorumProcess? _store;

    internal ApiServer Server { get; } = new();

    /// <summary>Creates a namespace that warns of pods which break the strictest Pod Security Standard.</summary>
    internal async Task CreateNamespaceAsync(string name)
    {
        ApiServer.Require();
        if (_store is null)
        {
            var port = FreePorts.Block(2);
            _store = KvorumProcess.Start(
                "serve", "--exit-when-stdin-closes", $"--data-dir={_directory.At("store")}", "--wal-segment-bytes=4MiB",
                $"--listen-client-urls=http://127.0.0.1:{port}", $"--listen-peer-urls=http://127.0.0.1:{port + 1}");
            await Server.StartAsync([$"http://127.0.0.1:{port}"]);
        }

        await SendAsync(HttpMethod.Post, "/api/v1/namespaces", JsonNode.Parse($$"""
            { "metadata": { "name": "{{name}}", "labels": { "pod-security.kubernetes.io/warn": "restricted" } } }
            """));
    }

    /// <summary>The controllers that the chart depends on. The caller ends them.</summary>
    internal KvorumProcess StartControllers(string featureGates) => KvorumProcess.Start(
        Tool.Require("kube-controller-manager", "conda-forge package kubernetes-server"),
        [
            $"--kubeconfig={Server.Kubeconfig}", "--leader-elect=false", "--secure-port=0",
            $"--feature-gates={featureGates}",
            "--controllers=statefulset,deployment,replicaset,job,disruption,serviceaccount,garbagecollector,"
            + "pvc-protection",
        ],
        new Dictionary<string, string>());

    /// <summary>Null if the object does not exist.</summary>
    internal async Task<JsonNode?> FindAsync(string path) => await Server.SendAsync(HttpMethod.Get, path) switch
    {
        (HttpStatusCode.OK, var found) => found,
        (HttpStatusCode.NotFound, _) => null,
        (_, var failure) => throw new HttpRequestException($"GET {path}: {failure}"),
    };

    internal async Task<JsonNode> SendAsync(HttpMethod method, string path, JsonNode? body = null)
    {
        var (status, response) = await Server.SendAsync(method, path, body);
        Assert.True((int)status < 300, $"{method} {path}: {response}");
        return response;
    }

    /// <summary>Fails on an unknown field or a warning.</summary>
    internal async Task<string> ApplyAsync(string space, string manifests)
    {
        await File.WriteAllTextAsync(_directory.At("manifests.yaml"), manifests);
        return await Server.KubectlAsync(
            "apply", $"--namespace={space}", "--validate=strict", "--warnings-as-errors",
            $"--filename={_directory.At("manifests.yaml")}");
    }

    public void Dispose()
    {
        Server.Dispose();
        _store?.Dispose();
        _directory.Dispose();
    }
}
