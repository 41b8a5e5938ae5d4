namespace Kvorum.Harness.Verify;

/// <summary>Thrown when the cluster under test violates a guarantee. The first such exception ends the run.</summary>
internal sealed class AnomalyException(string check, string detail) : Exception($"{check}: {detail}");
