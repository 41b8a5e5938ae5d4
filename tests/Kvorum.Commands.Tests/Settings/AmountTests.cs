using Kvorum.Cli;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Lab;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Tests.Settings;

/// <summary>The grammar of sizes and durations, and that every setting and command uses it.</summary>
public sealed class AmountTests
{
    [Theory]
    [InlineData(8L << 30, "8GiB|8Gi|8gi|8 GiB|8589934592|8.589934592e+09|8,589,934,592|0x200000000|8192MiB")]
    [InlineData(8_000_000_000, "8_000_000_000|8e9|8E+9 B|+8000000000 bytes")]
    [InlineData(3L << 29, "1.5GiB|1.500Gi|1536mib")]
    [InlineData(1126, "1.1KiB|01126")]
    public void Sizes(long bytes, string forms) =>
        Assert.All(forms.Split('|'), form => Assert.Equal(bytes, Amount.Bytes(form, 1, long.MaxValue)));

    [Theory]
    [InlineData(1.5, "1.5s|1500ms|1.500S|1s 500ms|1.5 seconds|1500000us|1.5e9ns|00:00:01.5|.025m")]
    [InlineData(5_400, "1h30m|1H30M|1.5h|90 min|1 hour 30 minutes|01:30:00")]
    [InlineData(604_800, "7d|1w|7 days|168h|6d24h|168:00:00|7.00:00:00")]
    public void Durations(double seconds, string forms) =>
        Assert.All(forms.Split('|'), form => Assert.Equal(seconds, Amount.Interval(form).TotalSeconds));

    [Theory]
    [InlineData("quota-backend-bytes", "8GB", "8GiB (powers of 1024) or 8000000000 (powers of 1000)")]
    [InlineData("quota-backend-bytes", "1.5g", "1.5GiB (powers of 1024) or 1500000000 (powers of 1000)")]
    [InlineData("quota-backend-bytes", "1,5GiB", "1.5GiB or 15GiB")]
    [InlineData("snapshot-count", "10.000", "10 or 10000")]
    [InlineData("election-timeout", "1,500", "1.5 or 1500")]
    [InlineData("auto-compaction-retention", "1M", "1m (minutes) or 30d (months")]
    [InlineData("backup-interval", "1:30", "1h30m or 1m30s")]
    [InlineData("backup-interval", "30", "30d, 30h or 30m")]
    [InlineData("archive-retention", "7", "7d, 7h or 7m")]
    public void An_ambiguous_form_is_refused_with_the_choices(string name, string text, string choices) =>
        Assert.Contains(choices, Assert.Throws<UsageException>(() => Read(name, text)).Message);

    [Fact]
    public void Every_size_and_duration_setting_reads_equal_amounts_alike()
    {
        var forms = new Dictionary<string, (string Plain, string Typed)>
        {
            ["BYTES"] = ("4718592", "4.5 Mi"),
            ["COUNT"] = ("1000", "1e3"),
            ["MS"] = ("1500", "1.5 S"),
            ["TIME"] = ("168h", "7d"),
            ["SECONDS"] = ("5400", "1h30m"),
        };
        Assert.All(ServeSettingsTable.All.Where(setting => forms.ContainsKey(setting.ValueName)), setting =>
        {
            var (start, (plain, typed)) = (new ServeSettings(), forms[setting.ValueName]);
            Assert.Equal(Changed(setting.Read(start, plain)), Changed(setting.Read(start, typed)));
        });
        Assert.Equal(TimeSpan.FromDays(7), Read("auto-compaction-retention", "7d").Server.Node.HistoryAge);

        // The list of features is compared by reference.
        static object Changed(ServeSettings settings) => settings.Server.Features is [var feature] ? feature : settings;
    }

    [Fact]
    public void Commands_and_connection_strings_use_it_too()
    {
        Assert.Equal(TimeSpan.FromMinutes(90), KvorumClientOptions.Parse("a:1;Timeout=1h30m").Timeout);
        Assert.Equal(TimeSpan.FromMinutes(5), KvorumClientOptions.Parse("a:1;Timeout=5M").Timeout);
        Assert.Equal(TimeSpan.FromSeconds(1.5), OptionText.Duration("--timeout", "1.5s", 1, 10_000));
        Assert.Equal(TimeSpan.FromMinutes(10), OptionText.Duration("--ttl", "600", 1_000, 3_600_000));
        Assert.Throws<UsageException>(() => FaultAmount.Time.Of("50"));
        Assert.Equal(1536, FaultAmount.BytesPerSecond.Of("1.5Ki/s"));
        Assert.Equal(90, CommandLine.Root().Parse("lease grant 1m30s").GetValue<long>("TTL"));
        Assert.Equal(120, CommandLine.Root().Parse("verify cluster --minutes 2h").GetValue<long?>("--minutes"));
        Assert.NotEmpty(CommandLine.Root().Parse("lease grant 1.5s").Errors);
    }

    [Fact]
    public void Any_text_is_read_or_refused_with_a_message()
    {
        string[] parts = ["1", "0", "9999999999", "1e19", "e", "-", ".", ",", "_", ":", " ", "w", "Pi", "P", "M", "0x"];
        var random = new Random(1);
        for (var i = 0; i < 2_000; i++)
        {
            var text = i == 0
                ? string.Concat(Enumerable.Repeat("9e99w", 12))
                : string.Concat(random.GetItems(parts, random.Next(8)));
            Func<object?>[] readers =
                [() => Amount.Quota(text), () => Amount.Retention(text), () => Amount.Count(text, 0, 9)];
            Assert.All(readers, read => Assert.True(Record.Exception(read) is null or FormatException, text));
        }
    }

    private static ServeSettings Read(string name, string text) => ServeSettingsReader.Read(
        new Dictionary<string, string> { [name] = text }, new Dictionary<string, string>(), []);
}
