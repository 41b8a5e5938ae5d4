using System.Text;
using System.Text.Json;
using Kvorum.Commands.Keys;
using Kvorum.Commands.Load;

namespace Kvorum.Commands.Tests.Load;

public sealed class ExportTests
{
    private const string OfKvorum = """
        {"revision": 4, "count": 3, "items": [
          {"key": "foo/", "value": "", "create_revision": 2, "mod_revision": 2, "version": 1},
          {"key": "foo/bin", "value": "/wA=", "value_encoding": "base64"},
          {"key": "foo/é", "value": "test"}
        ], "more": false}
        """;

    private const string OfEtcd = """
        {"header":{"cluster_id":14841639068965178418,"member_id":1.0276657743932975E+19,"revision":4},"kvs":[
        {"key":"Zm9vLw==","create_revision":2,"mod_revision":2,"version":1},
        {"value":"\/wA=","key":"Zm9vL2Jpbg==","lease":0},{"key":"Zm9vL8Op","value":"dGVzdA=="}],"count":3}
        """;

    private const string OfConsul = """
        [
          {"key": "foo/", "flags": 0, "value": ""}, // A folder.
          {"key": "foo/bin", "flags": 18446744073709551615, "value": "/wA="},
          {"key": "foo/é", "flags": 0, "value": "dGVzdA=="},
        ]
        """;

    private static readonly string[] Expected = ["foo/=", "foo/bin=FF00", "foo/é=74657374"];

    [Theory]
    [InlineData(OfKvorum)]
    [InlineData(OfEtcd)]
    [InlineData(OfConsul)]
    public void Every_format_gives_the_same_bytes_in_every_encoding(string json) => Assert.All(
        [Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32, new UTF32Encoding(true, true)],
        encoding => Assert.Equal(
            Expected, Read([.. encoding.Preamble, .. encoding.GetBytes(json.ReplaceLineEndings("\r\n"))])));

    [Fact]
    public void Only_UTF8_needs_no_byte_order_mark()
    {
        Assert.Equal(Expected, Read(Encoding.UTF8.GetBytes(OfKvorum)));
        Assert.Throws<BadExportException>(() => Read(Encoding.Unicode.GetBytes(OfKvorum)));
    }

    [Theory]
    [InlineData(OfKvorum)]
    [InlineData(OfEtcd)]
    [InlineData(OfConsul)]
    public void A_file_that_ends_early_is_refused(string json) => Assert.All(
        Enumerable.Range(0, json.Length),
        length => Assert.Throws<BadExportException>(() => Validate(json[..length], new())));

    [Theory]
    [InlineData(OfKvorum)]
    [InlineData(OfEtcd)]
    [InlineData(OfConsul)]
    public void The_buffer_may_end_at_any_byte(string json) => Assert.All(
        Enumerable.Range(0, json.Length + 2),
        offset => Assert.Equal(Expected, Read(Encoding.UTF8.GetBytes(new string(' ', (64 << 10) - offset) + json))));

    [Theory]
    [InlineData("[]")]
    [InlineData("""{"header":{"revision":1}}""")]
    [InlineData("""{"revision":1,"count":0,"items":[],"more":false}""")]
    public void An_empty_range_has_no_keys(string json) => Assert.Equal(0, Validate(json, new()).Keys);

    [Theory]
    [InlineData("{'items':[{'key':'a','value':''},\n\n{'key':'b'}]}", "entry 2 (line 3, key b): expected \"value\"")]
    [InlineData("{'items':[{'key':'a','value':''},\n{'key' 1}]}", "after entry 1 (line 1, key a)")]
    [InlineData("{'items':[{'key':'a','value':1}]}", "to be a string, found number")]
    [InlineData("{'items':[{'key':'a','value':null}]}", "to be a string, found null")]
    [InlineData("{'items':[{'key':'a','value':'\\ud800'}]}", "key a): expected Unicode")]
    [InlineData("{'items':[{'key':'a','value':'','value':'b'}]}", "found two")]
    [InlineData("{'items':[{'key':'a','value':'','value_encoding':'hex'}]}", "found \"hex\"")]
    [InlineData("{'items':[{'key':'','value':''}]}", "a key of 1 to 65535 bytes, found 0")]
    [InlineData("{'items':[{'key':'a','value':'','lease':'1f'}]}", "--leased skip")]
    [InlineData("{'items':[null]}", "expected an object")]
    [InlineData("{'items':[],'items':[]}", "found \"items\"")]
    [InlineData("{'items':[]}\n{'items':[]}", "line 2, column 1")]
    [InlineData("{'key':'a','value':'b'}", "--prefix")]
    [InlineData("{'kvs':[{'key':'YQ==','vaule':'YQ=='}]}", "found \"vaule\"")]
    [InlineData("{'kvs':[{'key':'YQ==','value':'red'}]}", "key a): expected \"value\" in base64")]
    [InlineData("{'kvs':[{'key':'YQ=='}]}", "--allow-empty")]
    [InlineData("{'header':{},'count':3}", "no list of keys")]
    [InlineData("{}", "no list of keys")]
    [InlineData("[{'key':'a','value':'test'}]", "expected \"flags\"")]
    [InlineData("[{'key':'a','value':'dGVzdA=='}]", "in base64, add \"flags\": 0")]
    [InlineData("[{'key':'a','flags':0,'value':''},{'key':'a','flags':0,'value':'','namespace':'n'}]", "namespace")]
    public void A_bad_file_is_refused_with_its_cause(string json, string message) => Assert.Contains(
        message, Assert.Throws<BadExportException>(() => Validate(json.Replace('\'', '"'), new())).Message);

    [Fact]
    public void A_file_in_a_legacy_code_page_is_refused() => Assert.Contains(
        "entry 3 (line 4): expected Unicode",
        Assert.Throws<BadExportException>(() => Read(Encoding.Latin1.GetBytes(OfKvorum))).Message);

    [Theory]
    [InlineData(true, "\"\\u00E9\"")]
    [InlineData(false, "\"é\"")]
    public void An_export_for_PowerShell_is_ASCII(bool isAsciiOnly, string expected)
    {
        using var output = new MemoryStream();
        using var json = new Utf8JsonWriter(output, KeyList.JsonOptions(isAsciiOnly));
        json.WriteStringValue("é");
        json.Flush();
        Assert.Equal(expected, Encoding.UTF8.GetString(output.ToArray()));
    }

    [Theory]
    [InlineData("foo/", 0, "leaves an empty key")]
    [InlineData("foo/b", 1, "key foo/): expected a key that begins with foo/b")]
    [InlineData("", 65_531, "key foo/bin): expected a key of 1 to 65535 bytes, found 65538")]
    public void The_key_is_checked_with_its_new_prefix(string strip, int addedBytes, string message)
    {
        var options = new LoadOptions { StripPrefix = strip, AddPrefix = new byte[addedBytes] };
        Assert.Contains(message, Assert.Throws<BadExportException>(() => Validate(OfConsul, options)).Message);
    }

    [Theory]
    [InlineData(LoadOptions.Skip, 0, 1)]
    [InlineData(LoadOptions.Permanent, 1, 0)]
    public void The_user_decides_about_leased_keys(string choice, long keys, long skipped)
    {
        var summary = Validate("""{"kvs":[{"key":"YQ==","lease":7}]}""", new() { Leased = choice, AllowsEmpty = true });
        Assert.Equal((keys, skipped), (summary.Keys, summary.SkippedLeased));
    }

    [Fact]
    public void The_reader_holds_one_entry_at_a_time_and_limits_its_size()
    {
        const int Limit = 128 << 10;
        var entries = string.Concat(Enumerable.Repeat($"\"{new string('x', Limit - 10)}\",", 10));
        using var file = new MemoryStream(Encoding.UTF8.GetBytes($"[{entries}\"{new string('x', Limit)}\"]"));
        using var json = new JsonTokenReader(file, Limit);
        json.ReadToken();
        for (var count = 1; count <= 10; count++)
        {
            Assert.Equal(Limit - 10, json.ReadValue()?.GetString()?.Length);
            Assert.InRange(file.Position, 0, (count + 1) * Limit);
        }

        Assert.Contains("per entry", Assert.Throws<InvalidDataException>(() => json.ReadValue()).Message);
    }

    private static string[] Read(byte[] bytes)
    {
        using var file = new MemoryStream(bytes);
        return [.. new ExportReader(file).Read().Select(one => $"{one.Key}={Convert.ToHexString(one.Value.Span)}")];
    }

    private static ExportSummary Validate(string json, LoadOptions options)
    {
        using var file = new MemoryStream(Encoding.UTF8.GetBytes(json));
        return ExportSummary.Validate(new ExportReader(file), options, () => { });
    }
}
