using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Client.Tests;

/// <summary>How long the first endpoint may be silent before the next one is asked.</summary>
public sealed class AttemptTimeoutTests
{
    private static readonly Uri Url = new("http://127.0.0.1:2379");

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(3, 1_600)]
    [InlineData(1, 5_000)]
    public void A_response_that_stalls_gets_only_its_share(int endpoints, int expectedMs) =>
        Assert.Equal(expectedMs, SilenceMs(endpoints, timeoutMs: 5_000, (attempt, _) => attempt.OnReceiving()));

    [Fact]
    public void A_response_that_waited_for_others_gets_only_its_share_after_them() =>
        Assert.Equal(1_600, SilenceMs(endpoints: 3, timeoutMs: 5_000, (attempt, endpoint) =>
        {
            attempt.OnReceiving();
            _time.Advance(TimeSpan.FromMilliseconds(1_500));
            endpoint.OnLargeData();
            _time.Advance(TimeSpan.FromMilliseconds(100));
        }));

    [Fact]
    public void An_upload_waits_for_a_response_that_is_behind_other_data() =>
        Assert.Equal(1_600, SilenceMs(endpoints: 3, timeoutMs: 5_000, (attempt, endpoint) =>
        {
            attempt.OnSending(1_400_000);
            _time.Advance(TimeSpan.FromMilliseconds(2_400));
            endpoint.OnLargeData();
            _time.Advance(TimeSpan.FromMilliseconds(100));
        }));

    [Theory]
    [InlineData(3, 2_000, 500_000, 1_000)]
    [InlineData(3, 5_000, 1_400_000, 2_500)]
    [InlineData(3, 5_000, 100_000, 1_800)]
    [InlineData(1, 2_000, 500_000, 2_000)]
    public void An_upload_leaves_half_the_time_to_other_endpoints(
        int endpoints, int timeoutMs, int bytes, int expectedMs) =>
        Assert.Equal(expectedMs, SilenceMs(endpoints, timeoutMs, (attempt, _) => attempt.OnSending(bytes)));

    [Theory]
    [InlineData(3, 0)]
    [InlineData(3, 500)]
    [InlineData(9, 500)]
    public void A_short_wait_for_a_lock_gives_a_distant_endpoint_its_usual_time(int endpoints, int elapsedMs)
    {
        var options = new KvorumClientOptions { Endpoints = [Url], Time = _time };
        using var wait = new WaitLimit(TimeSpan.FromMilliseconds(100), options);
        _time.Advance(TimeSpan.FromMilliseconds(elapsedMs));

        Assert.Equal(ShareOf(endpoints, options.Timeout), ShareOf(endpoints, Assert.NotNull(wait.RequestTimeout)));
        _time.Advance(TimeSpan.FromMilliseconds(1_599 - elapsedMs));
        Assert.False(wait.GivenUp.IsCancellationRequested);
    }

    private static TimeSpan ShareOf(int endpoints, TimeSpan timeout) =>
        new Failover(endpoints, timeout).Next(TimeSpan.Zero).Limit;

    private int SilenceMs(int endpoints, int timeoutMs, Action<AttemptTimeout, Endpoint> transfer)
    {
        var clock = new CallClock(_time, TimeSpan.FromMilliseconds(timeoutMs), isDeadline: false);
        using var endpoint = new Endpoint(Url, address: null, new() { Endpoints = [Url], Time = _time });
        using var attempt = new AttemptTimeout(ShareOf(endpoints, clock.Limit), clock, endpoint, _time);
        transfer(attempt, endpoint);
        var silenceMs = 0;
        for (; !attempt.Token.IsCancellationRequested && silenceMs <= timeoutMs; silenceMs += 100)
        {
            _time.Advance(TimeSpan.FromMilliseconds(100));
        }

        return silenceMs;
    }
}
