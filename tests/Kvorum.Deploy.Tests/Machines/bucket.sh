#!/usr/bin/env bash
# Serves the deployment guide's S3 bucket to a site's machines with SeaweedFS, for the user in kvorum.env.
# Creates SITE/bucket/ready once the bucket takes objects.

set -euo pipefail
# shellcheck disable=SC1091 # The test writes it.
source kvorum.env
mkdir "$SITE/bucket"
cd "$SITE/bucket"
cat > users.json << END
{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
  "credentials": [{"accessKey": "$AWS_ACCESS_KEY_ID", "secretKey": "$AWS_SECRET_ACCESS_KEY"}]}]}
END

# SeaweedFS makes sockets with fixed names in /tmp, so this folder becomes its own /tmp.
cp "$(command -v weed)" .
unshare --mount sh -c 'mount --bind . /tmp && cd /tmp && exec ./weed "$@"' sh \
  -logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none \
  -master.volumeSizeLimitMB=128 -volume.max=32 -volume.minFreeSpace=0 -filer.localSocket=/run/filer.sock \
  -s3 -s3.ip.bind=10.77.0.254 -s3.port.iceberg=0 -s3.config=users.json -s3.localSocket=/run/s3.sock &

put() {
  curl --fail --silent --request PUT --data '' --aws-sigv4 aws:amz:eu-west-1:s3 \
    --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    "$AWS_ENDPOINT_URL_S3/$1"
}
until put backups; do sleep 1; done
touch ready
wait
