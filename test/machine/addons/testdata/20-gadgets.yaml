# An object whose kind and namespace come with other files.
apiVersion: example.org/v1
kind: Gadget
metadata: {name: one, namespace: gadgets}
spec: {size: 3}
