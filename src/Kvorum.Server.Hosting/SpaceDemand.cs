namespace Kvorum.Server.Hosting;

/// <summary>
/// Estimates how much data a store will soon hold. Space that a compaction has freed is worth returning only if the
/// store does not refill it, as one does that Kubernetes compacts every five minutes. Not thread-safe.
/// </summary>
internal sealed class SpaceDemand
{
    /// <summary>The samples of one estimate. They are a second apart.</summary>
    public const int WindowSamples = 20;

    /// <summary>How many samples ahead the growth of a window is extrapolated.</summary>
    private const int HorizonSamples = 300;

    private int _samples;
    private long _first;
    private long _largest;

    /// <returns>The estimate if this sample ends a window; otherwise null.</returns>
    public long? Add(long dataBytes)
    {
        if (_samples == 0)
        {
            _first = dataBytes;
            _largest = dataBytes;
        }

        _largest = Math.Max(_largest, dataBytes);
        _samples = (_samples + 1) % WindowSamples;
        return _samples > 0
            ? null
            : Math.Max(_largest, dataBytes + ((dataBytes - _first) / (WindowSamples - 1) * HorizonSamples));
    }
}
