using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Server;

/// <summary>
/// A connection feature for a verified client certificate. Only the node's own listener sets it, because an embedding
/// application may accept any certificate.
/// </summary>
internal sealed class VerifiedClient(X509Certificate2 certificate)
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>
    /// The subject's last common name, which is the one that Go uses; null if there is none. GetNameInfo is avoided
    /// because it would fall back on other fields.
    /// </summary>
    public string? CommonName { get; } = certificate.SubjectName.EnumerateRelativeDistinguishedNames(reversed: true)
        .FirstOrDefault(name => !name.HasMultipleElements && name.GetSingleElementType().Value == CommonNameOid)
        ?.GetSingleElementValue();
}
