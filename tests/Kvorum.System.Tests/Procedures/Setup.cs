namespace Kvorum.SystemTests.Procedures;

internal enum AuthKind
{
    Off,
    Tokens,
    Jwt,
    Certificates,
}

internal enum TlsKind
{
    None,
    ServerOnly,
    Mutual,
}

/// <summary>One combination of the dimensions that every procedure is crossed with.</summary>
internal sealed record Setup
{
    /// <summary>A new dimension is a row here, and a property that the deployment or the workload reads.</summary>
    public static Func<Setup, Setup>[][] Dimensions { get; } =
    [
        Of(Enum.GetValues<AuthKind>(), (setup, auth) => setup with { Auth = auth }),
        Of(Enum.GetValues<TlsKind>(), (setup, tls) => setup with { Tls = tls }),
        Of(["memory", "rocksdb"], (setup, engine) => setup with { Engine = engine }),
        Of([false, true], (setup, hasQuotas) => setup with { HasQuotas = hasQuotas }),
        Of([64, 1536 * 1024 - 1024], (setup, bytes) => setup with { ValueBytesMax = bytes }),
        Of([false, true], (setup, hasArchive) => setup with { HasArchive = hasArchive }),
    ];

    public AuthKind Auth { get; init; }

    public TlsKind Tls { get; init; }

    public string Engine { get; init; } = "memory";

    public bool HasQuotas { get; init; }

    public int ValueBytesMax { get; init; }

    public bool HasArchive { get; init; }

    public bool HasUsers => Auth != AuthKind.Off;

    public bool HasPasswords => Auth is AuthKind.Tokens or AuthKind.Jwt;

    /// <summary>How many it has of TLS, large values and an archive, which take most of the CPU time.</summary>
    public int CostlyParts => (Tls == TlsKind.None ? 0 : 1) + (ValueBytesMax < 1024 ? 0 : 1) + (HasArchive ? 1 : 0);

    public bool IsPossible => Auth != AuthKind.Certificates || Tls == TlsKind.Mutual;

    public override string ToString() =>
        $"auth={Auth} tls={Tls} engine={Engine} quotas={HasQuotas} values={ValueBytesMax} archive={HasArchive}";

    private static Func<Setup, Setup>[] Of<T>(T[] values, Func<Setup, T, Setup> apply) =>
        [.. values.Select(value => new Func<Setup, Setup>(setup => apply(setup, value)))];
}
