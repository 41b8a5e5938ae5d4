using System.Text;
using Kvorum.Client;
using Kvorum.Commands.Shell;
using Kvorum.Commands.Tests.Archive;
using Kvorum.Commands.Transactions;
using Kvorum.Server.Backup.Archive;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests;

/// <summary>The bytes that the words of a transaction stand for.</summary>
public sealed class TxnWordsTests
{
    private static readonly string[] Letters =
    [
        "a", "Z", "0", "7", "{", "}", "[", ":", ",", "'", "`", "(", ")", "=", "#", "$", "%", "é", "漢", "\U0001f389",
    ];

    private static readonly string[] Escapes =
    [
        @"\n", @"\r", @"\t", @"\a", @"\b", @"\f", @"\v", @"\\", "\\\"", @"\x00", @"\xfF", @"\101", @"\377", @"\u00e9",
        @"\uFFFD", @"\U0001F600",
    ];

    /// <summary>Pieces that make a word invalid, at least in some places.</summary>
    private static readonly string[] Traps =
    [
        "\"", " ", "\t", "\f", "\v", "\u00a0", "\u2003", @"\", @"\q", @"\x4", @"\400", @"\8", @"\0", @"\u12", @"\ud83c",
        @"\udf89", @"\U00110000", @"\Uffffffff",
    ];

    [Theory]
    [InlineData("""{"replicas":3,"zone":"north"}""", """{"replicas":3,"zone":"north"}""")]
    [InlineData("it's", "it's")]
    [InlineData(@"C:\new\x41", @"C:\new\x41")]
    [InlineData("""'say "hi" \n'""", """say "hi" \n""")]
    [InlineData("\"sale \\ud83c\\udf89\"", "sale \U0001f389")]
    [InlineData("\"\\U0001F389 \\101\\u00e9\"", "\U0001f389 Aé")]
    [InlineData("\"\"", "")]
    [InlineData("\"\\ud83c\"", null)]
    [InlineData("\"\\udf89\\ud83c\"", null)]
    [InlineData("\"a\"b", null)]
    [InlineData("'a''b'", null)]
    [InlineData("a\"b c\"", null)]
    public void A_word_is_stored_as_typed_or_refused_also_in_the_shell(string word, string? expected)
    {
        Assert.Equal(expected, ValueOf(() => TxnText.Read($"\nput k {word}\n"))?.ToString());
        Assert.Equal(expected, ValueOf(() => InShell($"put k {word}"))?.ToString());
    }

    [Fact]
    public void JSON_in_the_shell_may_have_spaces()
    {
        const string Json = """{"a b": [1, "and \" \u00e9"]}""";

        var plan = InShell($"""if value("a [b] c") = {Json} then put k {Json} and del k2""");

        Assert.Equal((1, Json, 2), (plan.If.Count, plan.Then[0].Value.ToString(), plan.Then.Count));
    }

    [Theory]
    [InlineData("", "x")]
    [InlineData("\"", "é")]
    [InlineData("\"", @"\u00e9")]
    public void Reading_allocates_nothing_for_each_character(string quote, string letter)
    {
        const int Count = 100_000;
        var text = $"\nput k {quote}{string.Concat(Enumerable.Repeat(letter, Count))}{quote}\n";
        var before = GC.GetAllocatedBytesForCurrentThread();

        TxnText.Read(text);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, Count, 12 * Count);
    }

    /// <summary>Each script compares and puts words. Both programs run it on the same node.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [Trait("Campaign", "sample")]
    public async Task Bare_and_double_quoted_words_mean_what_they_mean_to_etcdctl(int seed)
    {
        EtcdCtl.Require();
        await using var node = new ArchivedNode();
        await node.StartAsync(node.Options().With(new ArchivingOptions()), waits: false);
        var random = new Random(seed);
        for (var script = 0; script < 6; script++)
        {
            // Half of the scripts have only valid words. The others have whichever odd ones Kvorum accepts.
            var words = Enumerable.Range(0, 100).Select(_ => WordOf(random, hasTraps: script % 2 == 1)).ToList();
            words.RemoveAll(word => script % 2 == 1 && ValueOf(() => TxnText.Read($"\nput k {word}\n")) is null);
            var puts = string.Concat(words.Select((word, i) => $"put {KeyOf(word, i)} {word}\n"));
            var compares = string.Concat(words.Index().Where(one => one.Item[0] == '"')
                .Select(one => $"value( {KeyOf(one.Item, one.Index)}) = {one.Item}\n"));
            var plan = TxnCommand.Read(Encoding.UTF8.GetBytes($"{compares}\n{puts}\n\n"));
            await node.Client.DeleteAsync(KeyRange.All, cancellationToken: Cancel);

            await RunEtcdctlAsync($"\n{puts}\n\n");

            Assert.Equal(
                plan.Then.OrderBy(step => step.Key).Select(step => (step.Key, step.Value)),
                (await node.Client.ListAsync(KeyRange.All, Cancel)).Items.Select(one => (one.Key, one.Value)));
            await RunEtcdctlAsync($"{compares}\nget k\n\n\n");
            Assert.True((await node.Client.CommitAsync(plan.ToTransaction(), cancellationToken: Cancel)).Succeeded);
        }

        async Task RunEtcdctlAsync(string input)
        {
            var (exit, output) = await EtcdCtl.TryRunAsync(
                $"{node.Server.ClientUrls[0]}".TrimEnd('/'), input, "--command-timeout=20s", "txn");
            Assert.True(exit == 0 && output.StartsWith("SUCCESS", StringComparison.Ordinal), $"{output}\n{input}");
        }

        static string KeyOf(string word, int index) => word[0] == '"' ? $"\"{index}/{word[1..]}" : $"{index}/{word}";
    }

    /// <summary>A bare word starts with a letter. Escapes that only Kvorum accepts are left out.</summary>
    private static string WordOf(Random random, bool hasTraps)
    {
        var isQuoted = random.Next(2) == 0;
        string[] pieces = [.. Letters, .. Escapes, isQuoted ? " " : "\"", .. hasTraps ? Traps : []];
        var text = string.Concat(random.GetItems(pieces, random.Next(6)))
            .Replace(@"\ud83c\udf89", "", StringComparison.Ordinal).Replace(@"\'", @"\n", StringComparison.Ordinal);
        return isQuoted ? $"\"{text}\"" : $"w{text}";
    }

    private static TxnPlan InShell(string line) => CommandWords.Read(line) is (var words, null)
        ? ShellTxn.Read(line, [.. words])
        : throw new UsageException("The line is malformed.");

    private static Bytes? ValueOf(Func<TxnPlan> read)
    {
        try
        {
            return read().Then[0].Value;
        }
        catch (UsageException)
        {
            return default;
        }
    }
}
