using System.Net;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Kvorum.Server.Backup.Archive;

namespace Kvorum.Server.Buckets;

/// <summary>An archive in an S3 bucket. DESIGN.md lists what it assumes of the server.</summary>
/// <param name="credentials">
/// The credentials; null for the SDK's default chain of variables, profiles and roles.
/// </param>
internal sealed class S3Store(BucketUrl url, AWSCredentials? credentials = null) : IArchiveStore
{
    /// <summary>
    /// The part size. S3 requires at least 5 MiB for every part but the last, and allows 10,000 parts.
    /// </summary>
    public const int PartBytes = 8 << 20;

    private const int AttemptsMax = 3;
    private const int PartsMax = 10_000;
    private const int BytesPerSecondMin = 128 << 10;
    private const int ProgressBytes = BytesPerSecondMin / 2;

    private readonly AwsAccess _access = new(url, credentials);
    private Task _abandoned = Task.CompletedTask;

    /// <summary>
    /// A request's base timeout, including the credential lookup and retries. Transfers get extra time for their size.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(20);

    public int PageSize { get; init; } = 1_000;

    public IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel) =>
    [
        .. Pages(folder, cancel).SelectMany(page => page.CommonPrefixes ?? [])
            .Select(prefix => prefix[KeyOfFolder(folder).Length..].TrimEnd('/')).Order(StringComparer.Ordinal),
    ];

    public IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel) =>
    [
        .. Pages(folder, cancel).SelectMany(page => page.S3Objects ?? [])
            .Select(item => (Name: item.Key[KeyOfFolder(folder).Length..], item.Size ?? 0))
            .OrderBy(file => file.Name, StringComparer.Ordinal),
    ];

    public bool Exists(string name, CancellationToken cancel) => Call(
        async (client, hedge) =>
        {
            try
            {
                await client.GetObjectMetadataAsync(url.Bucket, url.Prefix + name, hedge.Token).ConfigureAwait(false);
                return true;
            }
            catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.NotFound)
            {
                return false;
            }
            catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.Forbidden)
            {
                return await IsListedAsync(client, name, hedge).ConfigureAwait(false);
            }
        },
        cancel);

    public Stream Open(string name, CancellationToken cancel) =>
        new RangeStream(offset => ReadPart(name, offset, cancel), PartBytes);

    public void Put(string name, Stream content, CancellationToken cancel)
    {
        content.Position = 0;
        if (content.Length > PartBytes)
        {
            PutInParts(url.Prefix + name, content, cancel);
            return;
        }

        var (bytes, digest) = NextPart(content, PartBytes);
        Call(
            (client, hedge) => client.PutObjectAsync(
                new PutObjectRequest
                {
                    BucketName = url.Bucket,
                    Key = url.Prefix + name,
                    InputStream = new MemoryStream(bytes),
                    MD5Digest = digest,
                    UseChunkEncoding = false,
                    StreamTransferProgress = (_, _) => hedge.OnProgress(),
                },
                hedge.Token),
            cancel, bytes.Length);
    }

    public void Delete(string name, CancellationToken cancel) =>
        CallToDelete((client, limit) => client.DeleteObjectAsync(url.Bucket, url.Prefix + name, limit), cancel);

    /// <summary>
    /// Aborts old multipart uploads. It handles one page of them, and leaves the rest to the next call.
    /// </summary>
    public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel)
    {
        var uploads = CallToDelete(
            (client, limit) => client.ListMultipartUploadsAsync(url.Bucket, KeyOfFolder(folder), limit), cancel);
        foreach (var upload in uploads.MultipartUploads ?? [])
        {
            // SeaweedFS does not say when an upload began, but the file's name does.
            var named = ArchiveFile.Parse(folder, upload.Key[KeyOfFolder(folder).Length..], 0)?.Time;
            if (upload.Initiated is { } began
                ? began.ToUniversalTime() < before.UtcDateTime
                : named < before.ToUnixTimeMilliseconds())
            {
                Abort(upload.Key, upload.UploadId, cancel);
            }
        }
    }

    public void Dispose() => _access.Dispose();

    /// <summary>
    /// Reads the next part into a new buffer, because a request that timed out may still be reading the previous one.
    /// </summary>
    /// <returns>The bytes and their Content-MD5, which a bucket with Object Lock requires.</returns>
    private static (byte[] Bytes, string Digest) NextPart(Stream content, long partBytes)
    {
        var part = new byte[Math.Min(partBytes, content.Length - content.Position)];
        content.ReadExactly(part);
#pragma warning disable CA5351 // S3 prescribes MD5 here. It only detects damage in transit.
        return (part, Convert.ToBase64String(MD5.HashData(part)));
#pragma warning restore CA5351
    }

    private string KeyOfFolder(string folder) => folder.Length == 0 ? url.Prefix : $"{url.Prefix}{folder}/";

    /// <summary>
    /// Checks whether an object exists by listing its key. This is needed because S3 returns 403 instead of 404 for a
    /// missing object if the credentials may list only a prefix.
    /// </summary>
    private async Task<bool> IsListedAsync(AmazonS3Client client, string name, Hedge hedge)
    {
        hedge.OnProgress();
        var request = new ListObjectsV2Request { BucketName = url.Bucket, Prefix = url.Prefix + name, Delimiter = "/" };
        var page = await client.ListObjectsV2Async(request, hedge.Token).ConfigureAwait(false);
        return page.S3Objects?.Exists(item => item.Key == request.Prefix) == true;
    }

    private IEnumerable<ListObjectsV2Response> Pages(string folder, CancellationToken cancel)
    {
        string? token = null;
        do
        {
            var after = token;
            var page = Call(
                (client, hedge) => client.ListObjectsV2Async(
                    new ListObjectsV2Request
                    {
                        BucketName = url.Bucket,
                        Prefix = KeyOfFolder(folder),
                        Delimiter = "/",
                        MaxKeys = PageSize,
                        ContinuationToken = after,
                    },
                    hedge.Token),
                cancel);
            token = page.IsTruncated != true ? null
                : page.NextContinuationToken is [_, ..] next && next != token ? next
                : throw new IOException($"{url}: the server cut a listing short and did not say how to continue.");
            yield return page;
        }
        while (token is not null);
    }

    private byte[] ReadPart(string name, long offset, CancellationToken cancel) => Call(
        async (client, hedge) =>
        {
            var request = new GetObjectRequest
            {
                BucketName = url.Bucket,
                Key = url.Prefix + name,
                ByteRange = new ByteRange(offset, offset + PartBytes - 1),
            };
            try
            {
                using var response = await client.GetObjectAsync(request, hedge.Token).ConfigureAwait(false);
                var part = new byte[Math.Clamp(response.ContentLength, 0, PartBytes)];
                for (var read = 0; read < part.Length; read += ProgressBytes)
                {
                    hedge.OnProgress();
                    var piece = part.AsMemory(read, Math.Min(ProgressBytes, part.Length - read));
                    await response.ResponseStream.ReadExactlyAsync(piece, hedge.Token).ConfigureAwait(false);
                }

                return part;
            }
            catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.RequestedRangeNotSatisfiable)
            {
                return [];
            }
            catch (AmazonS3Exception e) when (e.ErrorCode is "NoSuchKey" or "AccessDenied")
            {
                if (e.ErrorCode is "AccessDenied" && await IsListedAsync(client, name, hedge).ConfigureAwait(false))
                {
                    throw;
                }

                throw new FileNotFoundException($"{name} is missing.");
            }
        },
        cancel, PartBytes);

    private void PutInParts(string key, Stream content, CancellationToken cancel)
    {
        // Send a duplicate of a stalled request (hedging) only for small uploads, which may be log files and are
        // therefore urgent. Other uploads avoid it, because on servers that give each copy of a part its own ETag, a
        // duplicate part can invalidate the upload.
        var attempts = content.Length <= 3 * PartBytes ? AttemptsMax : 1;
        var id = Call(
            (client, hedge) => client.InitiateMultipartUploadAsync(url.Bucket, key, hedge.Token), cancel, 0, attempts)
            .UploadId;
        List<PartETag> parts = [];
        var partBytes = Math.Max(PartBytes, (content.Length / PartsMax) + 1);
        try
        {
            for (var number = 1; content.Position < content.Length; number++)
            {
                parts.Add(PutPart(key, id, number, NextPart(content, partBytes), attempts, cancel));
            }

            // Allow as much time as for uploading four parts, because AWS may take minutes to assemble a large object.
            Call(
                (client, hedge) => client.CompleteMultipartUploadAsync(
                    new() { BucketName = url.Bucket, Key = key, UploadId = id, PartETags = [.. parts] }, hedge.Token),
                cancel, 4 * partBytes, attempts);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            try
            {
                Abort(key, id, CancellationToken.None);
            }
            catch (IOException)
            {
                // Ignore the failure. RemoveUnfinished aborts the upload later.
            }

            throw;
        }
    }

    private PartETag PutPart(
        string key, string id, int number, (byte[] Bytes, string Digest) part, int attempts, CancellationToken cancel)
    {
        var response = Call(
            (client, hedge) => client.UploadPartAsync(
                new UploadPartRequest
                {
                    BucketName = url.Bucket,
                    Key = key,
                    UploadId = id,
                    PartNumber = number,
                    InputStream = new MemoryStream(part.Bytes),
                    MD5Digest = part.Digest,
                    UseChunkEncoding = false,
                    StreamTransferProgress = (_, _) => hedge.OnProgress(),
                },
                hedge.Token),
            cancel, part.Bytes.Length, attempts);
        return new PartETag(number, response.ETag);
    }

    private void Abort(string key, string id, CancellationToken cancel) =>
        CallToDelete((client, limit) => client.AbortMultipartUploadAsync(url.Bucket, key, id, limit), cancel);

    private T CallToDelete<T>(Func<AmazonS3Client, CancellationToken, Task<T>> call, CancellationToken cancel) => Call(
        async (client, hedge) =>
        {
            try
            {
                return await call(client, hedge.Token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception e)
                when (e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.MethodNotAllowed)
            {
                throw new DeleteRefusedException($"{url}: {AwsAccess.Describe(e, url.Bucket)}.");
            }
        },
        cancel);

    /// <summary>
    /// Runs a request with a timeout, and sends a duplicate if it stalls (hedging). A call that times out is left
    /// running in the background, because its credential lookup may block and cannot be cancelled. Later calls wait
    /// until that call has finished, which bounds the number of blocked threads.
    /// </summary>
    private T Call<T>(
        Func<AmazonS3Client, Hedge, Task<T>> call, CancellationToken cancel, long bytes = 0, int attempts = AttemptsMax)
    {
        var timeout = Timeout + TimeSpan.FromSeconds(bytes / BytesPerSecondMin);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(timeout);
        var token = limit.Token;
        Task<T>? running = null;
        try
        {
            Volatile.Read(ref _abandoned).Wait(token);
            running = Task.Run(
                async () =>
                {
                    var client = await _access.ClientAsync().ConfigureAwait(false);
                    var hedge = new Hedge(token);
                    return await hedge.RunAsync(() => call(client, hedge), attempts).ConfigureAwait(false);
                },
                token);
            return running.WaitAsync(token).GetAwaiter().GetResult();
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            if (running is not null)
            {
                Volatile.Write(ref _abandoned, running.ContinueWith(_ => { }, TaskScheduler.Default));
            }

            throw new IOException(
                $"{url}: the server or the credential lookup did not respond within {timeout.TotalSeconds:0} s.");
        }
        catch (Exception e)
            when (e is not (OperationCanceledException or FileNotFoundException or DeleteRefusedException))
        {
            throw new IOException($"{url}: {AwsAccess.Describe(e, url.Bucket)}.");
        }
        finally
        {
            limit.Cancel(); // Cancels the attempts that are still running.
        }
    }
}
