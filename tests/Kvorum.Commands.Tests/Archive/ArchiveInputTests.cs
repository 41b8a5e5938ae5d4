using System.Globalization;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Serve;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Scheduled;

namespace Kvorum.Commands.Tests.Archive;

public sealed class ArchiveInputTests
{
    [Theory]
    [InlineData("10m ago", "2030-07-02T09:50:00Z")]
    [InlineData(" '10 minutes  AGO' ", "2030-07-02T09:50:00Z")]
    [InlineData("-1h30m", "2030-07-02T08:30:00Z")]
    [InlineData("now - 2d", "2030-06-30T10:00:00Z")]
    [InlineData("11:30", "2030-07-02T09:30:00Z")]
    [InlineData("9:30:05 UTC", "2030-07-02T09:30:05Z")]
    [InlineData("yesterday 2:30 pm", "2030-07-01T12:30:00Z")]
    [InlineData("2030-01-02", "2030-01-01T23:00:00Z")]
    [InlineData("2030-01-02 14:30", "2030-01-02T13:30:00Z")]
    [InlineData("2030-01-02T14:30:05.123456789Z", "2030-01-02T14:30:05.123Z")]
    [InlineData("2030-01-02 14:30:05,5 -0330", "2030-01-02T18:00:05.5Z")]
    [InlineData("2030-01-02t14:30+02", "2030-01-02T12:30:00Z")]
    [InlineData("Wed Jan  2 14:30:05 UTC 2030", "2030-01-02T14:30:05Z")]
    [InlineData("2pm", "2030-07-02T12:00:00Z")]
    [InlineData("yesterday at 12 AM", "2030-06-30T22:00:00Z")]
    [InlineData("2 days ago", "2030-06-30T10:00:00Z")]
    [InlineData("08:30:18 CEST", "2030-07-02T06:30:18Z")]
    [InlineData("Wed Jan  2 08:30:18 CET 2030", "2030-01-02T07:30:18Z")]
    [InlineData("Wed Jan  2 02:30:18 PM CET 2030", "2030-01-02T13:30:18Z")]
    [InlineData("Wed 02 Jan 2030 02:30:18 PM CET", "2030-01-02T13:30:18Z")]
    [InlineData("Wed  2 Jan 08:30:18 CET 2030", "2030-01-02T07:30:18Z")]
    [InlineData("Wed Jan  2 08:30:18 -03 2030", "2030-01-02T11:30:18Z")]
    [InlineData("Wed Jan 2 08:30:18 2030 +0530", "2030-01-02T03:00:18Z")]
    [InlineData("Wed, 02 Jan 2030 08:30:18 +0100", "2030-01-02T07:30:18Z")]
    [InlineData("Wed, 02 Jan 2030 08:30:18 GMT", "2030-01-02T08:30:18Z")]
    [InlineData("Wed 2030-01-02 08:30:18 CET", "2030-01-02T07:30:18Z")]
    [InlineData("2030-01-02 08:30:18.5 -0500 EST", "2030-01-02T13:30:18.5Z")]
    [InlineData("Jul 01 08:30:18", "2030-07-01T06:30:18Z")]
    [InlineData("January 2, 2030 2pm", "2030-01-02T13:00:00Z")]
    [InlineData("Sun Oct 27 02:30:00 CEST 2030", "2030-10-27T00:30:00Z")]
    [InlineData("Sun Oct 27 02:30:00 CET 2030", "2030-10-27T01:30:00Z")]
    [InlineData("20300102T143005Z", "2030-01-02T14:30:05Z")]
    [InlineData("@1893594605.25", "2030-01-02T14:30:05.25Z")]
    [InlineData("@1893594605250", "2030-01-02T14:30:05.25Z")]
    public void Times_are_read_as_people_type_them(string text, string expected) => Assert.Equal(
        new PointInTime(Time: DateTimeOffset.Parse(expected, CultureInfo.InvariantCulture).ToUnixTimeMilliseconds()),
        Parse(text));

    [Theory]
    [InlineData("1234", 1234L)]
    [InlineData("r1,234", 1234L)]
    [InlineData("1893594605", 1893594605L)]
    [InlineData("Now", null)]
    [InlineData("latest", null)]
    public void A_number_is_a_revision(string text, long? revision) =>
        Assert.Equal(new PointInTime(revision), Parse(text));

    [Theory]
    [InlineData("2030-10-27 02:30", "an offset such as +01:00")]
    [InlineData("2030-03-31 02:30", "an offset such as +01:00")]
    [InlineData("01/02/2030", "a revision, or a time")]
    [InlineData("2030-03-31 02:30 CET", "an offset such as +01:00")]
    [InlineData("14:30 CET", "an offset such as +01:00, because the local zone Berlin is not on CET then")]
    [InlineData("14:30 CST", "an offset such as +01:00")]
    [InlineData("Thu Jan 2 08:30:18 CET 2030", "the weekday of that date, Wednesday")]
    [InlineData("2 Jan 2030 08:30 2031", "a revision, or a time")]
    [InlineData("monday 14:30", "a revision, or a time")]
    [InlineData("13pm", "a revision, or a time")]
    [InlineData("2030-02-30", "a revision, or a time")]
    [InlineData("14:30+99", "a revision, or a time")]
    [InlineData("99999999999999999999", "a revision, or a time")]
    [InlineData("0", "a revision, or a time")]
    [InlineData("", "a revision, or a time")]
    public void An_unclear_moment_is_refused(string text, string expected) =>
        Assert.StartsWith($"--at: expected {expected}", Assert.Throws<UsageException>(() => Parse(text)).Message);

    [Theory]
    [InlineData("EST5")]
    [InlineData("UTC+3")]
    [InlineData("CET-1CEST,M3.5.0,M10.5.0/3")]
    [InlineData("Europe/Berln")]
    [InlineData(":/missing/Berlin")]
    public void A_zone_that_was_not_loaded_refuses_only_local_times(string variable)
    {
        var clock = new FallbackClock();

        Assert.All(["9:30", "2030-01-02", "yesterday 2pm", "9:30 EST"], text => Assert.Contains(
            $"TZ={variable} names no installed zone",
            Assert.Throws<UsageException>(() => PointInTime.Parse("--at", text, clock, variable)).Message));
        Assert.All(["9:30 UTC", "10:30+01:00", "30m ago"], text =>
            Assert.Equal(Parse("11:30"), PointInTime.Parse("--at", text, clock, variable)));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("UTC0")]
    [InlineData("Etc/UTC")]
    [InlineData(":/etc/localtime")]
    public void UTC_needs_no_zone_file(string? variable) =>
        Assert.Equal(Parse("11:30"), PointInTime.Parse("--at", "9:30", new FallbackClock(), variable));

    [Theory]
    [InlineData("s3://id:hunter2@bucket/x", "AWS_ACCESS_KEY_ID")]
    [InlineData("s3://bucket?secret=hunter2", "only the parameters")]
    [InlineData("s3://bucket?endpoint=hunter2", "an endpoint such as")]
    [InlineData("s3://bucket?region=hunter2&region=x", "one region")]
    [InlineData("s3:///?hunter2", "bucket name")]
    [InlineData("https://hunter2@host/bucket", "s3://BUCKET")]
    public void A_malformed_location_is_explained_and_not_repeated(string text, string expected)
    {
        var message = Assert.Throws<ArgumentException>(() => ArchiveSettings.Resolve(text)).Message;

        Assert.Contains(expected, message);
        Assert.DoesNotContain("hunter2", message);
    }

    [Theory]
    [InlineData("none", "a switch")]
    [InlineData(" 'Off' ", "a switch")]
    [InlineData("true", "a switch")]
    [InlineData("arn:aws:s3:::backups/shop", "a bucket")]
    [InlineData("s3:backups/shop", "a bucket")]
    [InlineData("s3//backups/shop", "a bucket")]
    [InlineData("s3:/backups/shop", "URL scheme")]
    [InlineData("backups.s3.amazonaws.com/shop", "a bucket")]
    [InlineData("minio:9000/backups", "another machine")]
    [InlineData("root@nas:backups", "another machine")]
    [InlineData("/mnt/a,/mnt/b", "a list")]
    [InlineData("/mnt/<cluster>", "a placeholder")]
    [InlineData("backups/shop?region=eu-west-1", "parameters")]
    public void Text_that_was_not_meant_as_a_directory_is_refused(string text, string expected)
    {
        Assert.Contains(expected, Assert.Throws<ArgumentException>(() => ArchiveSettings.Resolve(text)).Message);
        Assert.Contains(expected, Assert.Throws<ArgumentException>(() => BackupSettings.ResolvePath(text)).Message);
    }

    [Fact]
    public void An_unusual_directory_is_accepted_if_it_exists_or_is_written_as_a_path()
    {
        using var folder = new TemporaryDirectory();
        Directory.CreateDirectory(folder.At("none"));

        Assert.All(["none", "./off", "nonesuch", "s3/shop", "a,b"], text => Assert.Equal(
            Path.GetFullPath(folder.At(text)), ArchiveSettings.Resolve(text, folder.Path)));
    }

    [Theory]
    [InlineData("s3://backups/shop&endpoint=http://127.0.0.1:9", "without its '?'")]
    [InlineData("s3://backups/shop;region=eu-west-1", "without its '?'")]
    [InlineData("s3://backups/shop/endpoint=http://127.0.0.1:9", "without its '?'")]
    [InlineData("s3://backups/shop --endpoint-url x", "without its '?'")]
    [InlineData("s3://backups/shop?endpoint=http://127.0.0.1:9/;region=x", "without its '?'")]
    [InlineData("s3://backups/${ENV}", "variable")]
    [InlineData("s3://backups/$ENV/shop", "variable")]
    [InlineData("s3://backups/{{ .Release.Name }}", "variable")]
    [InlineData("s3://backups/shop # prod", "comment")]
    [InlineData("s3://backups/shop #prod", "comment")]
    [InlineData("s3://backups/<prefix>", "placeholder")]
    [InlineData("s3://backups/s3://backups/shop", "URL scheme")]
    [InlineData("s3://backups.s3.amazonaws.com/shop", "a host name")]
    [InlineData("s3://backups/region=eu/a b+ü/r&d#1", null)]
    public void A_node_refuses_a_mistyped_prefix_that_commands_can_still_read(string text, string? expected)
    {
        var url = BucketUrl.Parse(ArchiveSettings.Resolve(text));

        Assert.Contains(expected ?? "accepted", Record.Exception(url.RefuseMistakes)?.Message ?? "accepted");
    }

    [Theory]
    [InlineData("0s", false)]
    [InlineData("1ms", false)]
    [InlineData("100ms", true)]
    [InlineData("5s", true)]
    [InlineData("5", false)]
    [InlineData("1m", false)]
    public void The_interval_is_short_enough_for_followers_to_see_the_leader_write(string text, bool isAccepted)
    {
        Dictionary<string, string> flags = new() { ["archive"] = "s3://backups", ["archive-interval"] = text };

        var failure = Record.Exception(
            () => ArchiveSettings.Of(ServeSettingsReader.Read(flags, new Dictionary<string, string>(), []).Server));

        Assert.Contains(isAccepted ? "accepted" : "--archive-interval: expected", failure?.Message ?? "accepted");
    }

    private static PointInTime Parse(string text) => PointInTime.Parse("--at", text, new BerlinClock());

    private sealed class FallbackClock : TimeProvider
    {
        public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

        public override DateTimeOffset GetUtcNow() => new BerlinClock().GetUtcNow();
    }

    private sealed class BerlinClock : TimeProvider
    {
        public override TimeZoneInfo LocalTimeZone { get; } = TimeZoneInfo.CreateCustomTimeZone(
            "Berlin", TimeSpan.FromHours(1), "Berlin", "CET", "CEST",
            [
                TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
                    new DateTime(2000, 1, 1), new DateTime(2099, 1, 1), TimeSpan.FromHours(1), Change(2, 3),
                    Change(3, 10)),
            ]);

        public override DateTimeOffset GetUtcNow() => new(2030, 7, 2, 10, 0, 0, TimeSpan.Zero);

        private static TimeZoneInfo.TransitionTime Change(int hour, int month) => TimeZoneInfo.TransitionTime
            .CreateFloatingDateRule(new DateTime(1, 1, 1, hour, 0, 0), month, 5, DayOfWeek.Sunday);
    }
}
