# Three nodes in the namespace you choose: kubectl apply -k deploy/kubernetes. See docs/guide/helm.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - members.yaml
  - services.yaml
  - statefulset.yaml
  - rollout.yaml
  - disruption.yaml
  - network.yaml
images:
  - name: kvorum # Where you have pushed the image that deploy/docker/Dockerfile makes.
    newName: kvorum
    newTag: latest
