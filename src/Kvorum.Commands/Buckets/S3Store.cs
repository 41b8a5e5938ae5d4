using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Kvorum.Server;
using Kvorum.Server.Archive;
using Kvorum.Server.Doctor;

namespace Kvorum.Commands.Buckets;

/// <summary>An archive in an S3 bucket. DESIGN.md lists what it assumes of the server.</summary>
/// <param name="credentials">Null for the SDK's usual search: variables, profiles and roles.</param>
internal sealed class S3Store(BucketUrl url, AWSCredentials? credentials = null) : IArchiveStore
{
    /// <summary>S3 requires at least 5 MiB of every part but the last, and at most 10,000 parts.</summary>
    public const int PartBytes = 8 << 20;

    private const int PartsMax = 10_000;
    private const int BytesPerSecondMin = 128 << 10;

    // A failed or hung creation is tried again: credentials may appear later.
    private readonly Lazy<AmazonS3Client> _client =
        new(() => Connect(url, credentials), LazyThreadSafetyMode.PublicationOnly);

    private Task _abandoned = Task.CompletedTask;

    /// <summary>For a request, with the SDK's credential lookup and its retries, plus the time for its bytes.</summary>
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
        async (client, limit) =>
        {
            try
            {
                await client.GetObjectMetadataAsync(url.Bucket, url.Prefix + name, limit).ConfigureAwait(false);
                return true;
            }
            catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.NotFound)
            {
                return false;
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
        var request = new PutObjectRequest
        {
            BucketName = url.Bucket,
            Key = url.Prefix + name,
            InputStream = bytes,
            MD5Digest = digest,
            UseChunkEncoding = false,
        };
        Call((client, limit) => client.PutObjectAsync(request, limit), cancel, content.Length);
    }

    public void Delete(string name, CancellationToken cancel) =>
        CallToDelete((client, limit) => client.DeleteObjectAsync(url.Bucket, url.Prefix + name, limit), cancel);

    /// <summary>One page of uploads each time; the next run takes the rest.</summary>
    public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel)
    {
        var request = new ListMultipartUploadsRequest { BucketName = url.Bucket, Prefix = KeyOfFolder(folder) };
        var uploads = CallToDelete((client, limit) => client.ListMultipartUploadsAsync(request, limit), cancel);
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

    public void Dispose()
    {
        if (_client.IsValueCreated)
        {
            _client.Value.Dispose();
        }
    }

    private static AmazonS3Client Connect(BucketUrl url, AWSCredentials? credentials)
    {
        // Files carry their own checksums, and many servers reject the SDK's.
        var config = new AmazonS3Config
        {
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            MaxErrorRetry = 2,
        };
        if (url.Endpoint is not null)
        {
            (config.ServiceURL, config.ForcePathStyle) = (url.Endpoint, true);
            config.AuthenticationRegion = url.Region ?? Environment.GetEnvironmentVariable("AWS_REGION") ?? "us-east-1";
        }
        else if (url.Region is not null)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(url.Region);
        }

        return credentials is null ? new AmazonS3Client(config) : new AmazonS3Client(credentials, config);
    }

    /// <summary>A copy, because a request that timed out may still read it.</summary>
    /// <returns>Also its Content-MD5, which a bucket with Object Lock requires.</returns>
    private static (MemoryStream Bytes, string Digest) NextPart(Stream content, long partBytes)
    {
        var part = new byte[Math.Min(partBytes, content.Length - content.Position)];
        content.ReadExactly(part);
#pragma warning disable CA5351 // The protocol prescribes MD5, against damage in transit.
        return (new MemoryStream(part), Convert.ToBase64String(MD5.HashData(part)));
#pragma warning restore CA5351
    }

    private string KeyOfFolder(string folder) => folder.Length == 0 ? url.Prefix : $"{url.Prefix}{folder}/";

    private IEnumerable<ListObjectsV2Response> Pages(string folder, CancellationToken cancel)
    {
        string? token = null;
        do
        {
            var request = new ListObjectsV2Request
            {
                BucketName = url.Bucket,
                Prefix = KeyOfFolder(folder),
                Delimiter = "/",
                MaxKeys = PageSize,
                ContinuationToken = token,
            };
            var page = Call((client, limit) => client.ListObjectsV2Async(request, limit), cancel);
            token = page.IsTruncated != true ? null
                : page.NextContinuationToken is [_, ..] next && next != token ? next
                : throw new IOException($"{url}: the server cut a listing short and did not say how to continue.");
            yield return page;
        }
        while (token is not null);
    }

    private byte[] ReadPart(string name, long offset, CancellationToken cancel) => Call(
        async (client, limit) =>
        {
            var request = new GetObjectRequest
            {
                BucketName = url.Bucket,
                Key = url.Prefix + name,
                ByteRange = new ByteRange(offset, offset + PartBytes - 1),
            };
            try
            {
                using var response = await client.GetObjectAsync(request, limit).ConfigureAwait(false);
                var part = new byte[Math.Clamp(response.ContentLength, 0, PartBytes)];
                await response.ResponseStream.ReadExactlyAsync(part, limit).ConfigureAwait(false);
                return part;
            }
            catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.RequestedRangeNotSatisfiable)
            {
                return [];
            }
            catch (AmazonS3Exception e) when (e.ErrorCode is "NoSuchKey")
            {
                throw new FileNotFoundException($"{name} is missing.");
            }
        },
        cancel, PartBytes);

    private void PutInParts(string key, Stream content, CancellationToken cancel)
    {
        var id = Call((client, limit) => client.InitiateMultipartUploadAsync(url.Bucket, key, limit), cancel).UploadId;
        var complete =
            new CompleteMultipartUploadRequest { BucketName = url.Bucket, Key = key, UploadId = id, PartETags = [] };
        var partBytes = Math.Max(PartBytes, (content.Length / PartsMax) + 1);
        try
        {
            for (var number = 1; content.Position < content.Length; number++)
            {
                var (bytes, digest) = NextPart(content, partBytes);
                var request = new UploadPartRequest
                {
                    BucketName = url.Bucket,
                    Key = key,
                    UploadId = id,
                    PartNumber = number,
                    InputStream = bytes,
                    MD5Digest = digest,
                    UseChunkEncoding = false,
                };
                var part = Call((client, limit) => client.UploadPartAsync(request, limit), cancel, partBytes);
                complete.PartETags.Add(new PartETag(number, part.ETag));
            }

            // AWS may take minutes to assemble a large object.
            Call((client, limit) => client.CompleteMultipartUploadAsync(complete, limit), cancel, 4 * partBytes);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            try
            {
                Abort(key, id, CancellationToken.None);
            }
            catch (IOException)
            {
                // RemoveUnfinished finds it later.
            }

            throw;
        }
    }

    private void Abort(string key, string id, CancellationToken cancel) =>
        CallToDelete((client, limit) => client.AbortMultipartUploadAsync(url.Bucket, key, id, limit), cancel);

    private T CallToDelete<T>(Func<AmazonS3Client, CancellationToken, Task<T>> call, CancellationToken cancel) => Call(
        async (client, limit) =>
        {
            try
            {
                return await call(client, limit).ConfigureAwait(false);
            }
            catch (AmazonS3Exception e)
                when (e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.MethodNotAllowed)
            {
                throw new DeleteRefusedException($"{url}: {Describe(e)}.");
            }
        },
        cancel);

    /// <summary>
    /// The credential lookup blocks and ignores cancellation, so a call is abandoned at its limit. No other starts
    /// until it has ended, which bounds the threads.
    /// </summary>
    private T Call<T>(Func<AmazonS3Client, CancellationToken, Task<T>> call, CancellationToken cancel, long bytes = 0)
    {
        var timeout = Timeout + TimeSpan.FromSeconds(bytes / BytesPerSecondMin);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(timeout);
        var token = limit.Token;
        Task<T>? running = null;
        try
        {
            Volatile.Read(ref _abandoned).Wait(token);
            running = Task.Run(() => call(_client.Value, token), token);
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
            throw new IOException($"{url}: {Describe(e)}.");
        }
    }

    /// <summary>Takes only codes from a response, and nothing from the lookup: both may quote secrets.</summary>
    private string Describe(Exception failure) => failure switch
    {
        AmazonServiceException { ErrorCode: "NoSuchBucket" } => $"the bucket {url.Bucket} {ArchiveFindings.NoBucket}",
        AmazonServiceException { StatusCode: HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized } e =>
            $"the server refused the {ArchiveFindings.NoAccess} ({TypedText.Excerpt(e.ErrorCode ?? "403")})",
        AmazonServiceException { StatusCode: > 0 } e =>
            $"the server responded with status {(int)e.StatusCode} ({TypedText.Excerpt(e.ErrorCode ?? "no code")})",
        HttpRequestException { InnerException: AuthenticationException e } =>
            $"{ArchiveFindings.NoTls}, usually because the server's certificate is not trusted; AWS_CA_BUNDLE names a "
            + $"private authority ({TypedText.Excerpt(e.Message.TrimEnd('.'), 200)})",
        HttpRequestException or IOException => TypedText.Excerpt(failure.GetBaseException().Message.TrimEnd('.')),
        AmazonClientException when failure.Message.Contains("RegionEndpoint", StringComparison.Ordinal) =>
            "no region is known; add ?region=NAME or set AWS_REGION",
        _ when failure.GetType().Name.Contains("Credential", StringComparison.Ordinal)
            || failure.Message.Contains("credential", StringComparison.OrdinalIgnoreCase)
            || failure.Message.Contains("assembly", StringComparison.OrdinalIgnoreCase) =>
            $"found no usable {ArchiveFindings.NoAccess}; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
            + "AWS_PROFILE",
        _ => $"the request failed ({failure.GetType().Name})",
    };
}
