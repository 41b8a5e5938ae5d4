using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>
/// What an operator does wrong on a running cluster of three, and how that must end. A row that declares no refusal,
/// warning or finding must be harmless. The texts are regular expressions.
/// </summary>
internal sealed record Mistake(string Name, Func<Scene, Task> Make)
{
    /// <summary>What <c>doctor</c> finds at the endpoints of separate clusters. Both may then take writes.</summary>
    public const string TwoClusters = "^two-clusters";

    /// <summary>Likewise, but <c>doctor</c> gets only the endpoint of a node that the row has hidden.</summary>
    public const string SplitCluster = "^split-cluster";

    /// <summary>The advice that <see cref="Scene.ReturnAsync"/> takes.</summary>
    public const string Return = "move its data directory away.*--initial-cluster-state existing";

    /// <summary>The advice that <see cref="Scene.MergeAsync"/> takes.</summary>
    public const string Merge = "save a backup of each.*move its data directories away.*--join";

    /// <summary>The advice for a node whose refusal says what to do.</summary>
    public const string ReadLog = "do what its log says";

    /// <summary>The advice for a node that is down.</summary>
    public const string Restart = "Restart it with the same data directory";

    public static Setup Usual { get; } = new() { Auth = AuthKind.Tokens, ValueBytesMax = 64 };

    public static Setup Open { get; } = Usual with { Auth = AuthKind.Off };

    public static Setup OnRocksDb { get; } = Usual with { Engine = "rocksdb" };

    public static Setup Archived { get; } = Usual with { HasArchive = true };

    public static Setup Certified { get; } = Usual with { Auth = AuthKind.Certificates, Tls = TlsKind.Mutual };

    /// <summary>Every mistake. A new one is a row in one of these lists.</summary>
    public static Mistake[] All =>
    [
        .. ForcedClusterMistakes.Rows, .. RestoreMistakes.Rows, .. DiskMistakes.Rows, .. MemberMistakes.Rows,
        .. ArchiveMistakes.Rows, .. AccessMistakes.Rows, .. CommandMistakes.Rows, .. QuorumMistakes.Rows,
    ];

    public Setup Setup { get; init; } = Usual;

    /// <summary>Changes the settings of each node before the cluster forms.</summary>
    public Action<Scene, Member>? Configure { get; init; }

    /// <summary>Each command and start that the row tries must fail with this text.</summary>
    public string? Refusal { get; init; }

    /// <summary>Each command and start that the row tries must print this text, and need not fail.</summary>
    public string? Warning { get; init; }

    /// <summary>What <c>doctor</c> must find afterwards; null if it must be silent.</summary>
    public string? Finding { get; init; }

    /// <summary>The step that this finding must advise, and that <see cref="Correct"/> takes.</summary>
    public string? Advice { get; init; }

    /// <summary>What the operator does once told. It must leave a healthy cluster that has lost nothing.</summary>
    public Func<Scene, Task>? Correct { get; init; }
}
