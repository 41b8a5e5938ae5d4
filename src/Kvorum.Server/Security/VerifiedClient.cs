using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Server.Security;

/// <summary>
/// A connection feature that holds a client certificate that this node has verified. Only the node's own listener sets
/// it. It is not set for the listener of an embedding application, because that listener may accept any certificate.
/// </summary>
internal sealed class VerifiedClient(X509Certificate2 certificate)
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>
    /// The last common name in the certificate's subject; null if there is none. The last is chosen because Go's TLS
    /// library, and so etcd, uses it. <c>GetNameInfo</c> is not used, because it falls back to other fields if there is
    /// no common name.
    /// </summary>
    public string? CommonName { get; } = certificate.SubjectName.EnumerateRelativeDistinguishedNames(reversed: true)
        .FirstOrDefault(name => !name.HasMultipleElements && name.GetSingleElementType().Value == CommonNameOid)
        ?.GetSingleElementValue();
}
