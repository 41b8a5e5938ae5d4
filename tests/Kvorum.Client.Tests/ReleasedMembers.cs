using System.Runtime.Serialization;

namespace Kvorum.Client.Tests;

/// <summary>The values whose bytes ReleasedMembers.txt records. Neither they nor their types may change.</summary>
internal static class ReleasedMembers
{
    public static Dictionary<string, object> All => new()
    {
        ["text"] = "é+<tea>",
        ["number"] = 1.50m,
        ["time"] = DateTimeOffset.UnixEpoch,
        ["tuple"] = ("tea", 3),
        ["record"] = new Row<int[]>("A", [1, 2]),
        ["defaults"] = new Place(),
        ["initializer"] = new Place { Number = 1 },
        ["marked"] = new Place { Number = 1, Errors = ["late"], Hits = 2 },
        ["only-marked"] = new Place { Hits = 2 },
        ["cleared"] = new Place { Errors = null },
        ["nested"] = new Row<Place[]>("B", [new() { Number = 1 }, new() { Hits = 2 }]),
    };

    internal sealed record Row<T>(string Name, T Places);

    internal sealed class Place
    {
        public int Number;

        [NonSerialized]
        public List<string>? Errors = [];

        [IgnoreDataMember]
        public int Hits;

        public string Hall { get; set; } = "east";
    }
}
