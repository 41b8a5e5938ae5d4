using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Buckets;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Archive;

/// <summary>What commands add to the replay of an archive: buckets, exit codes and a progress bar.</summary>
internal static class ReplayCalls
{
    extension(ArchiveSource)
    {
        /// <exception cref="UsageException">The location or the key file is malformed.</exception>
        public static ArchiveSource Open(string text, string? keyPath, string? timeline)
        {
            try
            {
                var location = ArchiveSettings.Resolve(text);
                var key = keyPath is null ? null : ArchiveKey.Read(keyPath);
                IArchiveStore store = ArchiveSettings.IsBucket(location)
                    ? new S3Store(BucketUrl.Parse(location))
                    : new DirectoryStore(location);
                return new ArchiveSource(location, store, key)
                {
                    TimelineName = timeline is null ? null : UserInputText.Clean(timeline).TrimEnd('/'),
                };
            }
            catch (ArgumentException e)
            {
                throw new UsageException(e.Message);
            }
        }

        /// <summary>Runs a command's work on an archive, and turns its failures into messages and exit codes.</summary>
        public static T Attempt<T>(Func<T> work)
        {
            try
            {
                return work();
            }
            catch (OperationCanceledException)
            {
                throw new CommandFailedException(ExitCode.Failed, "Interrupted: nothing was changed.");
            }
            catch (OutOfMemoryException)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, "The store does not fit into memory; try again with --engine rocksdb.");
            }
            catch (Exception e) when (e is ArchiveException or IOException or UnauthorizedAccessException
                or Protocol.Grpc.GrpcException)
            {
                throw new CommandFailedException(ExitCode.Failed, e.Message);
            }
        }
    }

    extension(PointInTime)
    {
        /// <exception cref="UsageException">The text is not a revision or a time, or is ambiguous.</exception>
        public static PointInTime Parse(string option, string text, TimeProvider clock) =>
            Parse(option, text, clock, Environment.GetEnvironmentVariable("TZ"));

        /// <param name="zoneVariable">The value of the TZ environment variable.</param>
        public static PointInTime Parse(string option, string text, TimeProvider clock, string? zoneVariable)
        {
            try
            {
                return PointInTime.OfOption(option, text, clock, zoneVariable);
            }
            catch (FormatException e)
            {
                throw new UsageException(e.Message);
            }
        }
    }

    extension(ArchiveReplay replay)
    {
        public ProgressLine Show(string what) => ProgressLine.Bar(
            what, () => replay.Done,
            () => replay.ReachedRevision is > 0 and var revision ? $"revision {revision}" : "loading a full backup");
    }
}
