using System.Diagnostics;
using Kvorum.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Kvorum.Orleans;

/// <summary>A provider's client: validates the options, waits for Kvorum at startup and translates errors.</summary>
internal sealed class ProviderConnection : IDisposable
{
    private const int ScanAttemptsMax = 3;
    private const int KeyCharactersShown = 200;
    private static readonly TimeSpan StartPause = TimeSpan.FromMilliseconds(250);

    private readonly KvorumProviderOptions _options;
    private readonly bool _ownsClient;
    private readonly string _provider;

    /// <param name="name">The name of a grain storage provider.</param>
    /// <exception cref="OrleansConfigurationException">An option is wrong.</exception>
    public ProviderConnection(IServiceProvider services, KvorumProviderOptions options, string? name = null)
    {
        _options = options;
        _provider = options.GetType().Name + (name is null ? "" : $" '{name}'");
        if (options.FindProblem() is { } problem)
        {
            throw Invalid(problem);
        }

        var serviceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        Root = new KeyPath(options.KeyPrefix).Append(serviceId ?? ""); // Orleans' own validator reports a missing id.
        var loggers = services.GetRequiredService<ILoggerFactory>();
        Logger = loggers.CreateLogger("Kvorum.Orleans");
        _ownsClient = options.ClientOptions is not null;
        Client = options.ClientOptions is { } own
            ? Create(own.Loggers is NullLoggerFactory ? own with { Loggers = loggers } : own)
            : options.Client ?? services.GetService<KvorumClient>() ?? throw Invalid(
                "ClientOptions, Client: expected one of them or a registered KvorumClient, found none.");
    }

    public KvorumClient Client { get; }

    public ILogger Logger { get; }

    /// <summary>The prefix of all keys of this Orleans service.</summary>
    public KeyPath Root { get; }

    /// <summary>
    /// Waits until Kvorum is available, by retrying a read under <paramref name="path"/>. If the cluster refuses the
    /// read, it fails without retrying.
    /// </summary>
    public async Task StartAsync(KeyPath path, CancellationToken cancellationToken)
    {
        var startedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                await Client.GetAsync(path.Prefix, cancellationToken: cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (KvorumUnavailableException e) when (Stopwatch.GetElapsedTime(startedAt) < _options.StartTimeout)
            {
                Logger.StartDelayed(_provider, e.Message);
            }
            catch (KvorumUnavailableException e)
            {
                throw new KvorumProviderException(
                    $"{_provider}: Kvorum was unavailable for the StartTimeout of {_options.StartTimeout}. {e.Message}",
                    isSafeToRetry: true);
            }
            catch (KvorumRefusedException e)
            {
                throw Invalid($"User, Password, KeyPrefix: cannot read below '{path.Prefix}'. {e.Message}");
            }

            await Task.Delay(StartPause, cancellationToken).ConfigureAwait(false);
        }
    }

    public Task<KeyValue?> GetAsync(Bytes key, CancellationToken cancellationToken) =>
        TranslateAsync(Client.GetAsync(key, cancellationToken: cancellationToken), key);

    /// <param name="key">The key to mention in error messages.</param>
    public Task<TransactionResult> CommitAsync(
        Bytes key, Transaction transaction, CancellationToken cancellationToken) =>
        TranslateAsync(Client.CommitAsync(transaction, cancellationToken: cancellationToken), key);

    public Task DeleteAsync(KeyPath path, CancellationToken cancellationToken) =>
        TranslateAsync(Client.DeleteAsync(path.Range, cancellationToken: cancellationToken), path.Prefix);

    /// <summary>Reads a range page by page, all at one revision.</summary>
    public Task<List<KeyValue>> ScanAsync(KeyRange range, CancellationToken cancellationToken) =>
        TranslateAsync(ScanAgainIfCompactedAsync(range, cancellationToken), range.From);

    public void Dispose()
    {
        if (_ownsClient)
        {
            Client.Dispose();
        }
    }

    public static KvorumProviderException Translate(KvorumClientException failure, Bytes key) =>
        new($"Kvorum key {Show(key)}: {failure.Message}", failure.IsSafeToRetry);

    /// <summary>Formats a key for an error message, and shortens a long one.</summary>
    public static string Show(Bytes key) => key.ToString() is { Length: > KeyCharactersShown } text
        ? $"'{text[..KeyCharactersShown]}...' ({key.Length} bytes)"
        : $"'{key}'";

    private static async Task<T> TranslateAsync<T>(Task<T> call, Bytes key)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (KvorumClientException e)
        {
            throw Translate(e, key);
        }
    }

    private async Task<List<KeyValue>> ScanAgainIfCompactedAsync(KeyRange range, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                List<KeyValue> items = [];
                await foreach (var item in Client.ScanAsync(
                    range, cancellationToken: cancellationToken).ConfigureAwait(false))
                {
                    items.Add(item);
                }

                return items;
            }
            catch (KvorumCompactedException) when (attempt < ScanAttemptsMax)
            {
                // The scan's revision was compacted, so start again.
            }
        }
    }

    private KvorumClient Create(KvorumClientOptions options)
    {
        try
        {
            return new KvorumClient(options);
        }
        catch (ArgumentException e)
        {
            throw Invalid($"ClientOptions.{e.Message}");
        }
    }

    private OrleansConfigurationException Invalid(string problem) => new($"Invalid {_provider}: {problem}");
}
