namespace Kvorum.Harness.Verify;

/// <summary>The cluster violated a guarantee. The first one ends the run.</summary>
internal sealed class AnomalyException(string check, string detail) : Exception($"{check}: {detail}");
