from django.db import migrations, models


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Customer", [("id", models.AutoField(primary_key=True)), ("name", models.CharField(max_length=20))]),
        migrations.CreateModel("Order", [("id", models.AutoField(primary_key=True)), ("customer", models.ForeignKey("Customer", models.CASCADE)),
                                         ("placed", models.DateTimeField(null=True)), ("price", models.DecimalField(max_digits=6, decimal_places=2, default=0))]),
    ]
