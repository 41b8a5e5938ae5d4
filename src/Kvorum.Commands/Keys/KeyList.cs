using System.Globalization;
using System.Text.Json;
using Kvorum.Client;
using Spectre.Console;

namespace Kvorum.Commands.Keys;

/// <summary>Reads a range of keys page by page, all at one revision, and prints it.</summary>
internal sealed class KeyList(KvorumClient client, KeyRange range, ListOptions options)
{
    /// <summary>The maximum number of rows in a table if --limit is not given.</summary>
    private const int TableRowsMax = 1_000;

    /// <summary>
    /// The number of buffered bytes at which the JSON output is flushed. Buffering a whole page of keys could take six
    /// times the page's size, because of escaping.
    /// </summary>
    private const int PendingBytesMax = 64 << 10;

    /// <summary>
    /// A full first page takes 32 MiB, received and decoded, whereas the rest arrives in small chunks. A container of
    /// up to 512 MiB may lack that room beside a node. Elsewhere, a full page saves round trips.
    /// </summary>
    public static int? FirstPageKeysMax => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes <= 384 << 20 ? 2 : null;

    /// <param name="isAsciiOnly">
    /// Whether to escape non-ASCII characters. PowerShell before 7.4 decodes redirected output with the console's code
    /// page, which corrupts such characters.
    /// </param>
    public static JsonWriterOptions JsonOptions(bool isAsciiOnly) =>
        isAsciiOnly ? new() { Indented = true } : OutputFormat.WriterOptions(isIndented: true);

    public Task PrintAsync(string format, CancellationToken cancel) => format switch
    {
        OutputFormat.Json => PrintJsonAsync(cancel),
        OutputFormat.Simple => PrintLinesAsync(cancel),
        _ => PrintTableAsync(cancel),
    };

    /// <summary>Streams the JSON document as the pages arrive.</summary>
    private async Task PrintJsonAsync(CancellationToken cancel)
    {
        var output = Console.OpenStandardOutput();
        await using var ownsOutput = output.ConfigureAwait(false);
        var json = new Utf8JsonWriter(output, JsonOptions(OperatingSystem.IsWindows() && Console.IsOutputRedirected));
        await using var ownsJson = json.ConfigureAwait(false);
        var count = -1L;
        var printed = 0L;
        await foreach (var page in client.PagesAsync(range, options, cancel).ConfigureAwait(false))
        {
            if (count < 0)
            {
                count = page.Count;
                json.WriteStartObject();
                json.WriteNumber("revision", page.Revision);
                json.WriteNumber("count", page.Count);
                json.WriteStartArray("items");
            }

            foreach (var item in page.Items)
            {
                KeyJson.Of(item, options.IsKeysOnly).WriteTo(json);
                if (json.BytesPending >= PendingBytesMax)
                {
                    await json.FlushAsync(cancel).ConfigureAwait(false);
                }
            }

            printed += page.Items.Count;
        }

        json.WriteEndArray();
        json.WriteBoolean("more", printed < count);
        json.WriteEndObject();
        await json.FlushAsync(cancel).ConfigureAwait(false);
        output.WriteByte((byte)'\n');
    }

    private async Task PrintLinesAsync(CancellationToken cancel)
    {
        await foreach (var page in client.PagesAsync(range, options, cancel).ConfigureAwait(false))
        {
            foreach (var item in page.Items)
            {
                var key = ByteText.Shown(item.Key);
                Console.WriteLine(options.IsKeysOnly ? key : $"{key}, {ByteText.Shown(item.Value)}");
            }
        }
    }

    private async Task PrintTableAsync(CancellationToken cancel)
    {
        var table = options.IsKeysOnly
            ? Terminal.Table("KEY", "REVISION", "VERSION", "LEASE")
            : Terminal.Table("KEY", "VALUE", "REVISION", "VERSION", "LEASE");
        var count = 0L;
        var printed = 0L;
        var limited = options with { Limit = options.Limit ?? TableRowsMax };
        await foreach (var page in client.PagesAsync(range, limited, cancel).ConfigureAwait(false))
        {
            count = Math.Max(count, page.Count);
            printed += page.Items.Count;
            foreach (var item in page.Items)
            {
                table.AddRow(Cells(item).Select(cell => new Text(cell)));
            }
        }

        Terminal.Output().Write(table);
        if (printed < count)
        {
            Console.Error.WriteLine(string.Create(
                CultureInfo.InvariantCulture, $"{printed:N0} of {count:N0} keys; '--limit {count}' shows all."));
        }
    }

    private IEnumerable<string> Cells(KeyValue item)
    {
        yield return ByteText.Short(item.Key);
        if (!options.IsKeysOnly)
        {
            yield return ByteText.Short(item.Value);
        }

        yield return item.ModRevision.ToString(CultureInfo.InvariantCulture);
        yield return item.Version.ToString(CultureInfo.InvariantCulture);
        yield return item.LeaseId == 0 ? "-" : LeaseText.Of(item.LeaseId);
    }
}
