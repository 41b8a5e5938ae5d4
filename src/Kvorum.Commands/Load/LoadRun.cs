using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Health;

namespace Kvorum.Commands.Load;

/// <summary>Loads an export in two passes: the first validates the whole file, and the second writes it.</summary>
/// <param name="name">The name of the file in messages.</param>
internal sealed class LoadRun(KvorumClient cluster, Stream file, string name, LoadOptions options)
{
    private const string NoMemory = "an entry does not fit into this command's memory. Raise its memory limit.";

    private readonly ExportReader _export = new(file);

    public async Task<int> RunAsync(bool isDryRun, string format, CancellationToken cancel)
    {
        var writer = new BatchWriter(cluster, cancel);
        ExportSummary summary;
        try
        {
            summary = Validate(cancel);
            if (!isDryRun && summary.Largest is { } largest)
            {
                await writer.CheckSizeAsync(largest).ConfigureAwait(false);
            }
        }
        catch (BadExportException e)
        {
            throw new UsageException($"{name}: {e.Message}{Environment.NewLine}Nothing was changed.");
        }
        catch (OutOfMemoryException)
        {
            throw new CommandFailedException(ExitCode.Failed, $"{name}: {NoMemory} Nothing was changed.");
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailedException(ExitCode.Interrupted, "Interrupted. Nothing was changed.");
        }

        PrintWarnings(summary, isDryRun);
        if (!isDryRun)
        {
            await WriteAsync(writer, summary.Keys, cancel).ConfigureAwait(false);
        }

        PrintResult(summary, isDryRun, format);
        return ExitCode.Done;
    }

    private static string KeysText(long count) => count == 1 ? "1 key" : $"{count} keys";

    private ExportSummary Validate(CancellationToken cancel)
    {
        var length = Math.Max(1, file.Length);
        var position = 0L;
        using var progress = ProgressLine.Bar("checking", () => (double)Volatile.Read(ref position) / length);
        return ExportSummary.Validate(_export, options, () =>
        {
            cancel.ThrowIfCancellationRequested();
            Volatile.Write(ref position, file.Position);
        });
    }

    private async Task WriteAsync(BatchWriter writer, long total, CancellationToken cancel)
    {
        try
        {
            using var progress = ProgressLine.Bar(
                "loading", () => (double)writer.Written / Math.Max(1, total), () => $"{writer.Written} of {total}");
            await writer.WriteAsync(_export.Read().Select(options.Apply).OfType<ExportEntry>()).ConfigureAwait(false);
            if (writer.Written != total)
            {
                throw new BadExportException($"expected {KeysText(total)}, found {writer.Written}.");
            }
        }
        catch (Exception e) when (e is KvorumClientException or BadExportException or IOException
            or OperationCanceledException or OutOfMemoryException)
        {
            var (code, cause) = e switch
            {
                _ when cancel.IsCancellationRequested => (ExitCode.Interrupted, "Interrupted."),

                // Some keys were already written, so exit with Failed. The Unavailable exit code would promise that
                // nothing was changed.
                KvorumUnavailableException failure when writer.Written > 0 => (ExitCode.Failed, ErrorText.Of(failure)),
                KvorumClientException failure => (ExitCode.Of(failure), ErrorText.Of(failure)),
                BadExportException => (ExitCode.Failed, $"{name} has changed since it was checked: {e.Message}"),
                OutOfMemoryException => (ExitCode.Failed, $"{name}: {NoMemory}"),
                _ => (ExitCode.Failed, $"{name}: {e.Message}"),
            };
            var place = writer.Pending is { } entry ? $", at {entry.Name}" : "";
            throw new CommandFailedException(code, string.Join(
                Environment.NewLine,
                cause,
                $"Stopped after {writer.Written} of {KeysText(total)}{place}.",
                "Loading is not atomic: the keys written so far stay. It is safe to repeat the command."));
        }
    }

    private void PrintWarnings(ExportSummary summary, bool isDryRun)
    {
        // A dry run works without a cluster and without permission to write, so it cannot test the nodes' own limit.
        if (isDryRun && summary.Largest is { Size: >= Kv.KvLimits.ValueBytesMax } largest)
        {
            Console.Error.WriteLine(
                $"Warning: {largest.Name}: its {largest.Size} bytes do not fit in a request of the default size. "
                + "The load will fail unless the nodes have a larger --max-request-bytes.");
        }

        if (_export.IsPartial)
        {
            Console.Error.WriteLine($"Warning: {name} was exported with a limit, and lacks some keys of its range.");
        }

        if (summary.DroppedFlags > 0)
        {
            Console.Error.WriteLine($"Warning: Consul's flags of {KeysText(summary.DroppedFlags)} are not stored.");
        }
    }

    private void PrintResult(ExportSummary summary, bool isDryRun, string format)
    {
        var first = summary.First is { } entry ? $", beginning with {ByteText.Short(entry.Key)}" : "";
        var amount = $"{KeysText(summary.Keys)} ({SizeText.Of(summary.Bytes)}){first}";
        var skipped = summary.SkippedLeased > 0 ? $" Skipped {KeysText(summary.SkippedLeased)} with a lease." : "";
        var result = new JsonObject
        {
            ["format"] = _export.Format.ToString().ToLowerInvariant(),
            ["keys"] = summary.Keys,
            ["bytes"] = summary.Bytes,
            ["skipped_leased"] = summary.SkippedLeased,
            ["dropped_flags"] = summary.DroppedFlags,
            ["dry_run"] = isDryRun,
        };
        var text = isDryRun ? $"Would load {amount}.{skipped} Nothing was changed." : $"Loaded {amount}.{skipped}";
        OutputFormat.PrintDone(format, text, result);
    }
}
