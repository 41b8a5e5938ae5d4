using System.Buffers;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// Made-up objects of 10 to 20 kB that resemble Kubernetes' pods: repeated field names around identifiers, numbers and
/// digests. Each compresses to about a quarter on its own. Equal arguments give equal bytes.
/// </summary>
public static class Pods
{
    public const int BytesMean = 15_000;

    private const int BytesSpread = 5_000;
    private const int Namespaces = 200;

    private static readonly byte[][] Words = Encode(
        "api auth backend billing cache canary catalog cluster collector config consumer database default exporter "
        + "frontend gateway health index ingress internal job ledger metrics orders payment primary proxy queue "
        + "region replica scheduler search secret service session shard sidecar storage stream timeout token worker",
        ' ');

    /// <summary>@ stands for a word, # for a number and $ for eight hexadecimal digits.</summary>
    private static readonly byte[][] Fields = Encode(
        """
        {"name":"@_@_@","value":"@-@.@.svc.cluster.local:#"},
        {"name":"@_@","valueFrom":{"secretKeyRef":{"name":"@-@-$","key":"@"}}},
        {"name":"@-@","readOnly":true,"mountPath":"/var/run/@/@"},
        {"name":"@","containerPort":#,"protocol":"TCP"},
        "resources":{"limits":{"cpu":"#m","memory":"#Mi"},"requests":{"cpu":"#m","memory":"#Mi"}},
        "livenessProbe":{"httpGet":{"path":"/@","port":#,"scheme":"HTTP"},"periodSeconds":10,"failureThreshold":3},
        "image":"registry.example/@/@@sha256:$$$$$$$$","imagePullPolicy":"IfNotPresent",
        "k:{\"name\":\"@_@\"}":{".":{},"f:name":{},"f:valueFrom":{".":{},"f:secretKeyRef":{}}},
        "k:{\"mountPath\":\"/var/run/@/@\"}":{".":{},"f:mountPath":{},"f:name":{},"f:readOnly":{}},
        "k:{\"type\":\"@\"}":{".":{},"f:lastProbeTime":{},"f:lastTransitionTime":{},"f:status":{},"f:type":{}},
        {"type":"@","status":"True","lastProbeTime":null,"lastTransitionTime":"#-#T#Z"},
        "app.kubernetes.io/@":"@-@","@.example/checksum":"$$$$",
        {"apiVersion":"apps/v1","kind":"ReplicaSet","name":"@-@-$","uid":"$-$-$-$","controller":true},
        {"key":"node.kubernetes.io/@","operator":"Exists","effect":"NoExecute","tolerationSeconds":#},
        """,
        '\n');

    /// <summary>The number of keys that hold so many bytes in two versions each.</summary>
    public static int CountFor(long bytes) => (int)(bytes / 2 / BytesMean);

    /// <summary>Consecutive numbers are scattered over the key space.</summary>
    public static string Key(int number) =>
        $"/registry/pods/team-{number % Namespaces:D3}/pod-{(uint)number * 2_654_435_761:x8}";

    public static byte[] Value(int number, int version)
    {
        var random = new Random(unchecked((number * 31) + (version * 1_000_000_007)));
        var length = BytesMean + random.Next(-BytesSpread, BytesSpread + 1);
        var output = new ArrayBufferWriter<byte>(length + 1_024);
        while (output.WrittenCount < length)
        {
            ReadOnlySpan<byte> field = Fields[random.Next(Fields.Length)];
            for (; field.IndexOfAny("@#$"u8) is >= 0 and var hole; field = field[(hole + 1)..])
            {
                output.Write(field[..hole]);
                Fill(field[hole], random, output);
            }

            output.Write(field);
        }

        return output.WrittenSpan[..length].ToArray();
    }

    private static void Fill(byte hole, Random random, ArrayBufferWriter<byte> output)
    {
        if (hole == '@')
        {
            output.Write(Words[random.Next(Words.Length)]);
            return;
        }

        var (number, format) = hole == '#' ? (random.Next(10_000), "d") : (random.Next(), "x8");
        _ = number.TryFormat(output.GetSpan(8), out var written, format, provider: null);
        output.Advance(written);
    }

    private static byte[][] Encode(string text, char separator) =>
        [.. text.Split(separator, StringSplitOptions.TrimEntries).Select(Encoding.ASCII.GetBytes)];
}
