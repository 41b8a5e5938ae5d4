using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server;

/// <summary>Judges the other end's certificate in one handshake, and says why when it is refused.</summary>
/// <remarks>
/// Checked are: who vouches for it, its time, its purpose, on the dialling end the name or address that was dialled,
/// and the common name where only one is allowed. Nothing of this asks the network: revocations are not looked up.
/// </remarks>
internal sealed class CertificateCheck(LiveCredentials own, bool isOfClient)
{
    /// <summary>Why the certificate was refused; null when it was not.</summary>
    public string? Refusal { get; private set; }

    /// <summary>What the handshake calls with the result of the framework's own checks.</summary>
    public bool Judge(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        var trusted = own.Files.TrustedCaPath is null ? "this system" : $"--{own.Flags.TrustedCa}";
        Refusal = certificate is null && isOfClient
            ? $"it presented no certificate, and {DemandText()} requires one"
            : CertificateTrust.WhyRefused(sender, certificate, chain, errors, trusted);
        if (certificate is X509Certificate2 shown && own.Files.AllowedCommonName is { } allowed
            && Refusal is null && CommonNameOf(shown) != allowed)
        {
            Refusal = $"its certificate is for {CertificateTrust.NameOf(shown)}, and only the common name {allowed} "
                + "is allowed";
        }

        return Refusal is null;
    }

    /// <summary>
    /// The common name; null when there is none, or more than one. What the framework calls a simple name may be
    /// another part of the subject, or an address.
    /// </summary>
    private static string? CommonNameOf(X509Certificate2 certificate)
    {
        const string CommonName = "2.5.4.3";
        var names = certificate.SubjectName.EnumerateRelativeDistinguishedNames()
            .Where(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
            .Select(part => part.GetSingleElementValue())
            .ToArray();
        return names is [var name] ? name : null;
    }

    private string DemandText() => own.Files.DemandsCertificate ? $"--{own.Flags.Demand}" : $"--{own.Flags.TrustedCa}";
}
