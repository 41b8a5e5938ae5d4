using System.Xml;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace Kvorum.Client;

/// <summary>Stores Data Protection's keys and revocations, each as XML at <c>NAME/GUID</c>.</summary>
/// <remarks>
/// The methods block, because Data Protection's repository interface is synchronous. Data Protection itself caches the
/// key ring, and retries after a failure.
/// </remarks>
internal sealed class KeyRingRepository(KvorumClient client, string name) : IDeletableXmlRepository
{
    private readonly Bytes _prefix = $"{name}/";

    public IReadOnlyCollection<XElement> GetAllElements() => [.. Read().Select(stored => stored.Element)];

    /// <param name="friendlyName">Not used as the key, because it is not guaranteed to be unique.</param>
    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        var xml = element.ToString(SaveOptions.DisableFormatting);
        Task.Run(() => client.PutAsync($"{name}/{Guid.NewGuid():N}", xml)).GetAwaiter().GetResult();
    }

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var all = Read();
        chooseElements(all);
        try
        {
            foreach (var stored in all.Where(one => one.DeletionOrder is not null).OrderBy(one => one.DeletionOrder))
            {
                Task.Run(() => client.DeleteAsync(stored.Key)).GetAwaiter().GetResult();
            }

            return true;
        }
        catch (KvorumClientException)
        {
            return false;
        }
    }

    /// <summary>
    /// Parses a stored XML element, and throws if it is invalid. An invalid element must not be skipped: it may be the
    /// revocation of a key, and that key would then become valid again.
    /// </summary>
    private static StoredElement Parse(KeyValue item)
    {
        try
        {
            using var stream = new ReadOnlyMemoryStream(item.Value.Memory);
            return new StoredElement(item.Key, XElement.Load(stream));
        }
        catch (XmlException e)
        {
            throw new InvalidDataException($"Key {item.Key}: expected Data Protection's XML. {e.Message}", e);
        }
    }

    /// <summary>
    /// Reads all XML elements of the key ring. It skips keys that have another slash after the prefix, because they
    /// belong to a different key ring.
    /// </summary>
    private List<StoredElement> Read() => Task.Run(async () =>
    {
        List<StoredElement> elements = [];
        await foreach (var item in client.ScanAsync(KeyRange.Prefix(_prefix)).ConfigureAwait(false))
        {
            if (!item.Key.Span[_prefix.Length..].Contains((byte)'/'))
            {
                elements.Add(Parse(item));
            }
        }

        return elements;
    }).GetAwaiter().GetResult();

    private sealed record StoredElement(Bytes Key, XElement Element) : IDeletableElement
    {
        public int? DeletionOrder { get; set; }
    }
}
