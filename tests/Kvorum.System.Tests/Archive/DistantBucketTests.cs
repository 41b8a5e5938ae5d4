using System.Collections.Concurrent;
using System.Security.Cryptography;
using Amazon.Runtime;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Buckets;
using Microsoft.AspNetCore.Http;

namespace Kvorum.SystemTests.Archive;

/// <summary>The real server behind a proxy that is slow, loses requests, and fails as other servers document.</summary>
[Trait("Campaign", "sample")]
[Collection(S3Server.Collection)]
public sealed class DistantBucketTests(S3Server server) : IAsyncLifetime
{
    private readonly DistantBucket _proxy = new(server.Port);

    public ValueTask InitializeAsync() => new(server.StartAsync());

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();

    /// <summary>The time limit is out of reach, so only a repetition can end a call.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_lost_request_or_response_of_each_kind_is_repeated(bool losesResponse)
    {
        var lost = new ConcurrentDictionary<string, bool>();
        _proxy.Intercept = context =>
            !lost.TryAdd(KindOf(context.Request), true) ? null
            : losesResponse && KindOf(context.Request) != "POST part" ? _proxy.ForwardAsync(context, losesResponse)
            : DistantBucket.LoseAsync(context);
        using var store = Open($"lost-{losesResponse}", TimeSpan.FromHours(1));
        using var limit = new CancellationTokenSource(3 * Wait.Usual);
        var (large, cancel) = (RandomNumberGenerator.GetBytes(S3Store.PartBytes + 1), limit.Token);

        store.Put("small", new MemoryStream([7]), cancel);
        store.Put("large", new MemoryStream(large), cancel);
        Assert.True(store.Exists("small", cancel));
        using var copy = new MemoryStream();
        store.Open("large", cancel).CopyTo(copy);
        store.Delete("small", cancel);

        Assert.True(large.AsSpan().SequenceEqual(copy.ToArray()));
        Assert.Equal([("large", (long)large.Length)], store.ListFiles("", cancel));
        Assert.Equal(["DELETE", "GET", "GET list", "HEAD", "POST", "POST part", "PUT", "PUT part"], lost.Keys.Order());

        static string KindOf(HttpRequest request) => request.Method
            + (request.Query.ContainsKey("list-type") ? " list" : request.Query.ContainsKey("uploadId") ? " part" : "");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_repeated_request_does_not_end_the_slow_one_before_it(bool isRefused)
    {
        var (requests, repeated) = (0, new TaskCompletionSource());
        _proxy.Intercept = async context =>
        {
            if (Interlocked.Increment(ref requests) is > 1 and var number)
            {
                _ = number > 2 && repeated.TrySetResult();
                await (isRefused ? FailAsync(context, 409, "OperationAborted") : DistantBucket.LoseAsync(context));
                return;
            }

            await repeated.Task;
            await _proxy.ForwardAsync(context);
        };
        using var store = Open("slow", Wait.Usual);

        Assert.False(await Task.Run(() => store.Exists("none", default)));
    }

    [Theory]
    [InlineData(503, "SlowDown")] // AWS and Ceph.
    [InlineData(503, "SlowDownWrite")] // MinIO.
    [InlineData(503, "XMinioServerNotInitialized")]
    [InlineData(500, "InternalError")]
    [InlineData(400, "RequestTimeout")]
    [InlineData(502, null)] // A load balancer, in HTML.
    public void A_passing_error_is_retried(int status, string? code)
    {
        var requests = 0;
        _proxy.Intercept = context => Interlocked.Increment(ref requests) > 1 ? null : FailAsync(context, status, code);
        using var store = Open($"passing-{code}", Wait.Usual);

        store.Put("file", new MemoryStream([1, 2, 3]), default);

        Assert.Equal([("file", 3L)], store.ListFiles("", default));
    }

    [Theory]
    [InlineData(301, "PermanentRedirect", "is in another region; add ?region=NAME")]
    [InlineData(400, "AuthorizationHeaderMalformed", "is in another region; add ?region=NAME")]
    [InlineData(400, "ExpiredToken", "refused the AWS credentials (ExpiredToken)")]
    [InlineData(403, "AccessDenied", "refused the AWS credentials (AccessDenied)")]
    [InlineData(403, "RequestTimeTooSkewed", "the clocks of this machine and the server differ")]
    [InlineData(403, "QuotaExceeded", "the bucket is full")] // Ceph.
    [InlineData(507, "XMinioStorageFull", "the bucket is full")]
    [InlineData(400, "XMinioAdminBucketQuotaExceeded", "the bucket is full")]
    public void A_lasting_error_names_its_cause_and_not_the_servers_text(int status, string code, string expected)
    {
        _proxy.Intercept = context => FailAsync(context, status, code);
        using var store = Open("lasting", Wait.Usual);

        var failure = Assert.Throws<IOException>(() => store.Put("file", new MemoryStream([1]), default));

        Assert.Contains(expected, failure.Message);
        Assert.DoesNotContain(S3Server.Secret, failure.Message);
    }

    /// <summary>As Ceph answers under a policy that allows listing only one prefix.</summary>
    [Fact]
    public void A_403_means_a_missing_file_only_if_a_listing_lacks_it()
    {
        using var store = Open("forbidden", Wait.Usual);
        store.Put("file-2", new MemoryStream([1]), default);
        _proxy.Intercept = context =>
            context.Request.Query.ContainsKey("list-type") ? null : FailAsync(context, 403, "AccessDenied");

        Assert.Equal((false, true), (store.Exists("file", default), store.Exists("file-2", default)));
        Assert.Throws<FileNotFoundException>(() => store.Open("file", default).ReadByte());
        Assert.Contains("refused", Assert.Throws<IOException>(() => store.Open("file-2", default).ReadByte()).Message);

        _proxy.Intercept = context => FailAsync(context, 403, "AccessDenied");
        Assert.Contains("refused", Assert.Throws<IOException>(() => store.Exists("file", default)).Message);
    }

    [Fact]
    public void An_error_after_status_200_fails_an_upload_in_parts()
    {
        _proxy.Intercept = context => context.Request is { Method: "POST" } post && post.Query.ContainsKey("uploadId")
            ? FailAsync(context, 200, "InternalError")
            : null;
        using var store = Open("late-error", Wait.Usual);

        Assert.Throws<IOException>(() => store.Put("file", new MemoryStream(new byte[S3Store.PartBytes + 1]), default));
        Assert.Empty(store.ListFiles("", default));
    }

    private static Task FailAsync(HttpContext context, int status, string? code) => DistantBucket.AnswerAsync(
        context, status,
        code is null ? "<html>Bad Gateway</html>"
            : $"<Error><Code>{code}</Code><Message>{S3Server.Secret}</Message></Error>");

    private S3Store Open(string prefix, TimeSpan timeout) => new(
        BucketUrl.Parse($"s3://{S3Server.Bucket}/{prefix}?endpoint={_proxy.Endpoint}"),
        new BasicAWSCredentials(S3Server.KeyId, S3Server.Secret))
    { Timeout = timeout };
}
