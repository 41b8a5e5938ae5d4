using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Server;

/// <summary>
/// A connection feature that only the node's own listener sets: an embedding application may accept any certificate.
/// </summary>
internal sealed class VerifiedClient(X509Certificate2 certificate)
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>The subject's last, as in Go. GetNameInfo would substitute other fields for a missing one.</summary>
    public string? CommonName { get; } = certificate.SubjectName.EnumerateRelativeDistinguishedNames(reversed: true)
        .FirstOrDefault(name => !name.HasMultipleElements && name.GetSingleElementType().Value == CommonNameOid)
        ?.GetSingleElementValue();
}
