# The image's layer of the configuration. All that an AMI would not say is where the APIs are.
aws:
  endpoints:
    ec2: http://10.20.0.1:4566
    autoscaling: http://10.20.0.1:4566
    sts: http://10.20.0.1:4566
    ssm: http://10.20.0.1:4566
    kms: http://10.20.0.1:4566
    route53: http://10.20.0.1:4566
    s3: http://10.20.0.1:7070
  pathStyle: true
metrics: {listen: "0.0.0.0:3989"}
