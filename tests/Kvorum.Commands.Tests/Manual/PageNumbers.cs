using System.Globalization;
using System.Numerics;
using System.Reflection;
using System.Text.RegularExpressions;

namespace Kvorum.Commands.Tests.Manual;

/// <summary>Keeps the numbers in a page's own text equal to the program's. KVORUM_REWRITE=1 rewrites them.</summary>
internal static partial class PageNumbers
{
    private const string Number = @"(\*H\*/\d+|\d+(?:[,./]\d+)*(?: (?:of \*H\*|bytes|[KMG]iB|ms|s|min|days)(?!\w))?)";

    private const BindingFlags AnyMember =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance;

    private static readonly string[] Projects =
    [
        "Raft", "Kv", "Node", "Server", "Server.Api", "Server.Backup", "Server.Buckets", "Server.Hosting", "Server.Lab",
        "Server.Mirror", "Commands",
    ];

    private static readonly ILookup<string, Type> Types =
        Projects.SelectMany(project => Assembly.Load($"Kvorum.{project}").GetTypes()).ToLookup(type => type.Name);

    /// <param name="heading">In the tables after it, each number must be part of a phrase.</param>
    /// <param name="phrases">Pieces of the page, with the program's value in place of each number.</param>
    public static void AssertCurrent(string file, string heading, params FormattableString[] phrases)
    {
        var page = Repository.Read(file);
        var rest = page[page.IndexOf($"# {heading}\n", StringComparison.Ordinal)..];
        foreach (var phrase in phrases)
        {
            var words = Hole().Split(phrase.Format)
                .Select(text => Regex.Escape(text).Replace(@"\ ", @"\s+", StringComparison.Ordinal));
            var pattern = new Regex(string.Join(Number, words));
            Assert.True(pattern.IsMatch(page), $"{file} lacks the phrase \"{phrase}\".");
            page = pattern.Replace(page, match => Fill(match, phrase));
            rest = pattern.Replace(rest, match => Regex.Replace(match.Value, @"\d", ""));
        }

        if (Repository.IsRewriting)
        {
            Repository.Write(file, page);
        }

        Assert.True(page == Repository.Read(file), $"{file} is out of date: run this test with KVORUM_REWRITE=1.");
        var rows = RowWithNumber().Matches(rest).Select(row => row.Value).ToList();
        Assert.True(rows.Count == 0, $"{file} has numbers that no phrase covers:\n{string.Join('\n', rows)}");
    }

    /// <summary>A constant or static field of any visibility, such as "TxnWork.UnitsPerRange".</summary>
    public static dynamic Constant(string path) =>
        Types[path.Split('.')[0]].Select(type => type.GetField(path.Split('.')[1], AnyMember)?.GetValue(null))
            .SingleOrDefault(value => value is not null) ?? throw new MissingMemberException(path);

    /// <summary>A property or field of any visibility.</summary>
    public static dynamic Member(object owner, string name) =>
        owner.GetType().GetProperty(name, AnyMember)?.GetValue(owner)
        ?? owner.GetType().GetField(name, AnyMember)?.GetValue(owner)
        ?? throw new MissingMemberException(owner.GetType().Name, name);

    public static Type TypeNamed(string name) => Types[name].Single();

    public static string Size(long bytes) => bytes switch
    {
        >= 1 << 30 => $"{bytes / (double)(1 << 30):0.##} GiB",
        >= 1 << 20 => $"{bytes / (double)(1 << 20):0.##} MiB",
        > 0 when bytes % 1024 == 0 => $"{bytes >> 10} KiB",
        _ => $"{bytes:N0} bytes",
    };

    public static string Fraction(long part, long whole)
    {
        var divisor = BigInteger.GreatestCommonDivisor(part, whole);
        return $"{part / divisor}/{whole / divisor}";
    }

    /// <summary>Replaces only the numbers, so the page keeps its line breaks.</summary>
    private static string Fill(Match match, FormattableString phrase) => match.Groups.Values.Skip(1)
        .Zip(phrase.GetArguments()).Reverse().Aggregate(match.Value, (text, hole) => text
            .Remove(hole.First.Index - match.Index, hole.First.Length)
            .Insert(hole.First.Index - match.Index, Text(hole.Second)));

    private static string Text(object? value) => value switch
    {
        TimeSpan { TotalDays: >= 1 } time => $"{time.TotalDays} days",
        TimeSpan { TotalMinutes: >= 1, Seconds: 0 } time => $"{time.TotalMinutes} min",
        TimeSpan { TotalSeconds: >= 1 } time => $"{time.TotalSeconds} s",
        TimeSpan time => $"{time.TotalMilliseconds} ms",
        IFormattable number => number.ToString("#,0.##", CultureInfo.InvariantCulture),
        _ => $"{value}",
    };

    [GeneratedRegex(@"\{\d+\}")]
    private static partial Regex Hole();

    [GeneratedRegex(@"^\|.*\d.*", RegexOptions.Multiline)]
    private static partial Regex RowWithNumber();
}
