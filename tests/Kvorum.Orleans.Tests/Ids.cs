namespace Kvorum.Orleans.Tests;

/// <summary>Ids that joining with slashes, careless escaping or conversion to text would confuse.</summary>
internal static class Ids
{
    public static string[] Names { get; } = ["c", "C", "b/c", "b%2Fc", "b+c", "b c", "", "\0", "é", "e\u0301", "名前🙂"];

    public static GrainId[] Grains { get; } =
    [
        GrainId.Create("t", "a"), GrainId.Create("t", "a/b"), GrainId.Create("t/a", "b"), GrainId.Create("t", "ключ"),
        GrainId.Create("t", "a%2Fb"), new(GrainType.Create("t"), new IdSpan([0xFE])),
        new(GrainType.Create("t"), new IdSpan([0xFF])),
    ];
}
