namespace Kvorum.Tidy.Assemblies;

/// <summary>What a project of src may know (docs/internals/architecture.md, "Who may reference whom").</summary>
/// <param name="Name">The project.</param>
/// <param name="Assembly">Its assembly.</param>
/// <param name="Projects">Projects it may reference.</param>
/// <param name="Packages">Packages it may reference, without those of the analyzers.</param>
/// <param name="Frameworks">Framework assemblies it may use; null: all of them.</param>
internal sealed record ProjectRule(
    string Name, string Assembly, string[] Projects, string[] Packages, string[]? Frameworks = null)
{
    /// <summary>Data structures, spans and arithmetic: nothing that reaches outside of the process.</summary>
    private static readonly string[] PureFrameworks =
    [
        "System.Runtime", "System.Collections", "System.Memory", "System.Linq",
        "System.Runtime.InteropServices", // MemoryMarshal and CollectionsMarshal
        "System.Runtime.Intrinsics", "System.Numerics.Vectors", // vectors of integers
        "System.Text.Encoding.Extensions", // UTF-8
        "System.Threading", // Volatile, for views read by other threads; the analyzer bans threads and locks
    ];

    private static readonly string[] BelowServer =
        ["Kvorum.Node", "Kvorum.Kv", "Kvorum.Storage", "Kvorum.Protocol", "Kvorum.Client"];

    private static readonly string[] ServerPackages =
        ["BCrypt.Net-Next", "Google.Protobuf", "Microsoft.IdentityModel.JsonWebTokens"];

    /// <summary>The server as the program has it, with the parts that the package Kvorum lacks.</summary>
    private static readonly string[] WholeServer =
    [
        "Kvorum.Server", "Kvorum.Server.Backup", "Kvorum.Server.Api", "Kvorum.Server.Hosting",
        "Kvorum.Server.Buckets", "Kvorum.Server.Lab", "Kvorum.Server.Mirror",
    ];

    public static IReadOnlyList<ProjectRule> All { get; } =
    [
        new("Kvorum.Raft", "Kvorum.Raft", [], [], PureFrameworks),
        new("Kvorum.Kv", "Kvorum.Kv", ["Kvorum.Raft"], [],
            [.. PureFrameworks, "System.Security.Cryptography"]), // SHA-256
        new("Kvorum.RocksDb", "Kvorum.RocksDb",
            ["Kvorum.Kv", "Kvorum.Raft", "Kvorum.Storage", "Kvorum.Server", "Kvorum.Server.Hosting"], ["RocksDB"]),
        new("Kvorum.Storage", "Kvorum.Storage", ["Kvorum.Raft"], []),
        new("Kvorum.Node", "Kvorum.Node", ["Kvorum.Raft", "Kvorum.Kv", "Kvorum.Storage"], []),
        new("Kvorum.Retries", "Kvorum.Retries", [], []),
        new("Kvorum.Simulator", "Kvorum.Simulator",
            ["Kvorum.Raft", "Kvorum.Kv", "Kvorum.Storage", "Kvorum.Node", "Kvorum.Retries"], []),
        new("Kvorum.Protocol", "Kvorum.Protocol", [], ["Google.Protobuf"]),
        new("Kvorum.Client", "Kvorum.Client", ["Kvorum.Protocol", "Kvorum.Retries"], ["Google.Protobuf"]),
        new("Kvorum.Client.AspNetCore", "Kvorum.Client.AspNetCore", ["Kvorum.Client"], []),
        new("Kvorum.DistributedLock", "Kvorum.DistributedLock", ["Kvorum.Client"], ["DistributedLock.Core"]),
        new("Kvorum.Server", "Kvorum.Server", BelowServer, ServerPackages),
        new("Kvorum.Server.Backup", "Kvorum.Server.Backup", [.. BelowServer, "Kvorum.Server"], ["Google.Protobuf"]),
        new("Kvorum.Server.Api", "Kvorum.Server.Api",
            [.. BelowServer, "Kvorum.Server", "Kvorum.Server.Backup"], ["Google.Protobuf"]),
        new("Kvorum.Server.Hosting", "Kvorum.Server.Hosting",
            [.. BelowServer, "Kvorum.Server", "Kvorum.Server.Backup", "Kvorum.Server.Api"],
            ServerPackages),
        new("Kvorum.Server.Buckets", "Kvorum.Server.Buckets", ["Kvorum.Server", "Kvorum.Server.Backup"],
            ["AWSSDK.S3", "AWSSDK.SecurityToken", "AWSSDK.SSO", "AWSSDK.SSOOIDC"]),
        new("Kvorum.Server.Lab", "Kvorum.Server.Lab", [.. BelowServer, "Kvorum.Server"], []),
        new("Kvorum.Server.Mirror", "Kvorum.Server.Mirror", [.. BelowServer, "Kvorum.Server"], []),
        new("Kvorum.Orleans", "Kvorum.Orleans", ["Kvorum.Client"], ["Microsoft.Orleans.Reminders"]),
        new("Kvorum.ServiceDiscovery", "Kvorum.ServiceDiscovery", ["Kvorum.Client"],
            ["Microsoft.Extensions.ServiceDiscovery"]),
        new("Kvorum.Testing", "Kvorum.Testing",
            ["Kvorum.Server", "Kvorum.Server.Hosting", "Kvorum.Node", "Kvorum.Client"], []),
        new("Kvorum.Aspire.Hosting", "Kvorum.Aspire.Hosting", ["Kvorum.Cli"], ["Aspire.Hosting"]),
        new("Kvorum.Aspire.Client", "Kvorum.Aspire.Client", ["Kvorum.Client"],
            ["Microsoft.Extensions.Diagnostics.HealthChecks", "OpenTelemetry.Extensions.Hosting"]),
        new("Kvorum.Commands", "Kvorum.Commands",
            [.. BelowServer, .. WholeServer, "Kvorum.Retries", "Kvorum.RocksDb"],
            [
                "System.CommandLine", "Spectre.Console", "YamlDotNet", "OpenTelemetry.Exporter.OpenTelemetryProtocol",
                "Microsoft.Extensions.Hosting.WindowsServices",
            ]),
        new("Kvorum.Harness", "Kvorum.Harness",
            [
                .. BelowServer, .. WholeServer, "Kvorum.Commands", "Kvorum.Retries", "Kvorum.RocksDb",
                "Kvorum.Simulator",
            ],
            ["System.CommandLine", "Spectre.Console"]),
        new("Kvorum.Cli", "kvorum",
            ["Kvorum.Commands", "Kvorum.Harness", .. WholeServer, "Kvorum.Client"], ["System.CommandLine"]),
    ];

    /// <summary>
    /// What the state machine may use of consensus: places in the log, and the check for broken invariants.
    /// </summary>
    public static IReadOnlyList<string> RaftTypesOfKv { get; } =
        ["LogEntry", "EntryKind", "LogIndex", "EntryId", "Term", "GroupId", "Invariant", "InvariantException"];
}
