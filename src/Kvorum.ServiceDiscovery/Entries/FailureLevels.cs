using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Chooses log levels for a retry loop, so that an outage or a refusal is reported once.</summary>
internal sealed class FailureLevels
{
    private bool _hasOutage;
    private string? _refusal;

    /// <summary>A refusal is an error, because only an operator can end it.</summary>
    public LogLevel LevelOf(KvorumClientException failure)
    {
        if (failure is KvorumRefusedException)
        {
            var isNew = failure.Message != _refusal;
            _refusal = failure.Message;
            return isNew ? LogLevel.Error : LogLevel.Debug;
        }

        var isFirst = !_hasOutage;
        _hasOutage = true;
        return isFirst ? LogLevel.Warning : LogLevel.Debug;
    }

    public void Reset()
    {
        _hasOutage = false;
        _refusal = null;
    }
}
